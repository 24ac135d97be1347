import Configuration
import ConfigurationFiles
import Glibc
import HostTools
import SystemPackage
import TextOutput

/// The admin's private copy of a cluster file, in a directory of its own, where the editor keeps its backups too.
struct Draft {
  /// An editor that returns sooner has probably only opened a window.
  private static let minEditingTime: Duration = .seconds(2)

  let directory: String
  /// How long each run of the editor has taken.
  private var editingTimes: [Duration] = []

  /// Whether the editor has run only once, and has returned sooner than a person can close it.
  var hasReturnedAtOnce: Bool { editingTimes.count == 1 && editingTimes[0] < Self.minEditingTime }

  var path: String { directory + "/vipd.yaml" }

  /// /var/tmp outlasts a reboot.
  init(_ contents: [UInt8]) throws {
    // Under sudo, the admin may not be able to enter root's TMPDIR.
    let parent: String = (Admin.sudoUser == nil ? Terminal.variable("TMPDIR") : nil) ?? "/var/tmp"
    var template: [CChar] = Array("\(parent)/vipctl-edit.XXXXXX".utf8CString)
    guard mkdtemp(&template) != nil else { throw CommandFailure("\(parent): \(systemError(errno))") }
    directory = String(decoding: template.dropLast().map(UInt8.init(truncatingIfNeeded:)), as: UTF8.self)
    do {
      try NewFile(contents: contents, permissions: .ownerReadWrite).write(to: path)
      // The directory comes last, so that its new owner cannot replace the file with a link before.
      guard let admin = Admin.sudoUser else { return }
      guard chown(path, admin.id, admin.group) == 0, chown(directory, admin.id, admin.group) == 0 else {
        throw Errno(rawValue: errno)
      }
    } catch let error as Errno {
      unlink(path)
      rmdir(directory)
      throw CommandFailure("\(path): \(systemError(error.rawValue))")
    }
  }

  func contents() throws -> [UInt8] { try ClusterFile.bytes(ofFileAt: path) }

  mutating func edit() throws {
    let editor = Editor()
    let begin: ContinuousClock.Instant = .now
    guard try editor.edit(path) else {
      throw CommandFailure(
        "no node was changed, because the editor has failed: \(editor.command) (see VISUAL and EDITOR)")
    }
    editingTimes.append(.now - begin)
  }

  /// Deletes the directory, unless it has text that would be lost. Returns a sentence about what is left.
  ///
  /// - Parameter expendable: the contents that the nodes have, or have had.
  func remove(keepingAllBut expendable: [[UInt8]]) -> String? {
    let present: [UInt8]? = try? contents()
    if let present, !expendable.contains(present) { return "Your edit is kept as \(path)." }
    for name in SmallFile.names(in: directory) {
      let file: String = "\(directory)/\(name)"
      let text: [UInt8]? = SmallFile.head(file, limit: ClusterFile.maxSize + 1)
      let isCopy: Bool = expendable.contains { $0 == text }
      let isBackup: Bool = name.hasSuffix("~") && present != nil
      if isCopy || isBackup { unlink(file) }
    }
    return rmdir(directory) == 0 || errno == ENOENT ? nil : "Your editor has left files in \(directory)."
  }
}
