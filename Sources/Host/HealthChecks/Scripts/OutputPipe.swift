// The pipe for a script's output and errors.
//
// Subprocess can make and read such a pipe itself. But version 1.0.2 then often keeps a table entry for the script's pid
// forever (`processIdentifierMap`). With one check a second, that leaks several megabytes a day.

import Glibc
import Subprocess
import SystemPackage
import Watches

/// Both ends stay open as long as this object lives, so the reader never sees the end of the file. It could not wait
/// for that anyway: a process that the script has left behind may keep the pipe open.
final class OutputPipe: Sendable {
  /// The default capacity of a pipe, in bytes. pipe(7)
  private static let capacity = 16 * Int(getpagesize())

  private let readEnd: FileDescriptor
  private let writeEnd: FileDescriptor

  init() throws(Errno) {
    let ends = try FileDescriptor.pipe(options: .closeOnExec)
    readEnd = ends.readEnd
    writeEnd = ends.writeEnd
    // The script's end must block, as any standard output does.
    _ = fcntl(readEnd.rawValue, F_SETFL, O_NONBLOCK)
    // `echo >/dev/stderr` opens the pipe again, which a script of another user may do only with this permission.
    fchmod(writeEnd.rawValue, 0o622)
  }

  deinit {
    close(readEnd.rawValue)
    close(writeEnd.rawValue)
  }

  /// The end for the script. Use it for the errors too: `.combinedWithOutput` would leave a copy of it open.
  var destination: FileDescriptorOutput { .fileDescriptor(writeEnd, closeAfterSpawningProcess: false) }

  /// Passes output to `run` until the task is canceled, and then once more for what is left in the pipe.
  func forward(to run: ScriptRun, waitingWith descriptors: any DescriptorWaiting) async {
    // If the pipe cannot be watched, the script's exit status still decides.
    while !Task.isCancelled, (try? await descriptors.wait(for: [readEnd.rawValue], until: nil)) == true {
      read(into: run)
    }
    read(into: run)
  }

  private func read(into run: ScriptRun) {
    withUnsafeTemporaryAllocation(byteCount: Self.capacity, alignment: 1) { buffer in
      let count = Glibc.read(readEnd.rawValue, buffer.baseAddress, buffer.count)
      if count > 0 { run.appendOutput(UnsafeRawBufferPointer(rebasing: buffer[..<count])) }
    }
  }
}
