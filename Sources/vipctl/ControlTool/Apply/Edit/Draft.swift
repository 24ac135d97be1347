import Configuration
import ConfigurationFiles
import Glibc
import HostTools
import SystemPackage
import TextOutput

/// The admin's private copy of a cluster file, in a directory of its own, where the editor keeps its backups too.
struct Draft {
  let directory: String

  var path: String { directory + "/vipd.yaml" }

  /// /var/tmp outlasts a reboot.
  init(_ contents: [UInt8]) throws {
    let parent: String = Admin.variableBeforeSudo("TMPDIR").flatMap { $0.isEmpty ? nil : $0 } ?? "/var/tmp"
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
      remove()
      throw CommandFailure("\(path): \(systemError(error.rawValue))")
    }
  }

  func contents() throws -> [UInt8] { try ClusterFile.bytes(ofFileAt: path) }

  func edit() throws {
    let editor = Editor()
    guard try editor.edit(path) else {
      throw CommandFailure("no node was changed, because the editor has failed: \(editor.command) (see VISUAL and EDITOR)")
    }
  }

  /// Returns false if other files remain, such as the unsaved text of an editor that was killed.
  func removeOnlyCopy() -> Bool {
    unlink(path)
    return rmdir(directory) == 0
  }

  func remove() { _ = try? ChildProcess(["rm", "-rf", "--", directory]).wait() }
}
