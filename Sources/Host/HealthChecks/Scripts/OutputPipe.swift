// The pipe for a script's output and errors.

import Glibc
import SystemPackage

/// Both ends stay open as long as this object lives, so the reader never sees the end of the file. It could not wait
/// for that anyway: a process that the script has left behind may keep the pipe open.
final class OutputPipe: Sendable {
  /// The default capacity of a pipe, in bytes. pipe(7)
  private static let capacity = 16 * Int(getpagesize())

  let readEnd: FileDescriptor
  let writeEnd: FileDescriptor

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

  /// Takes all that is in the pipe, without waiting.
  func read(into run: ScriptRun) {
    withUnsafeTemporaryAllocation(byteCount: Self.capacity, alignment: 1) { buffer in
      let count = Glibc.read(readEnd.rawValue, buffer.baseAddress, buffer.count)
      if count > 0 { run.appendOutput(UnsafeRawBufferPointer(rebasing: buffer[..<count])) }
    }
  }
}
