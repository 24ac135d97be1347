import Glibc
import HostTools
import TextOutput

/// Finds the unit behind an alias, which is a symbolic link among systemd's unit files. systemd.unit(5)
struct UnitFiles: Sendable {
  /// Where systemd looks for a unit's file. The first match counts.
  var directories: [String] = [
    "/run/systemd/transient", "/run/systemd/generator.early", "/etc/systemd/system", "/run/systemd/system",
    "/run/systemd/generator", "/usr/local/lib/systemd/system", "/lib/systemd/system", "/usr/lib/systemd/system",
    "/run/systemd/generator.late",
  ]

  /// Ends a loop of aliases.
  private static let maxLinks: Int = 8

  /// The name under which the unit runs; nil if `alias` is no alias.
  func mainName(ofAlias alias: String) -> String? {
    var name: String = alias
    for _ in 0..<Self.maxLinks {
      guard let next = target(ofAlias: name), next != name else { break }
      name = next
    }
    return name == alias ? nil : name
  }

  /// Follows one link. An instance without a file of its own, such as `a@1.service`, has that of `a@.service`.
  private func target(ofAlias name: String) -> String? {
    guard let at = name.firstIndex(of: "@"), let dot = name.lastIndex(of: "."), at < dot else {
      return file(named: name).flatMap(linkedUnit)
    }
    let template: String = "\(name[...at])\(name[dot...])"
    let unit: String? = (file(named: name) ?? file(named: template)).flatMap(linkedUnit)
    return unit?.replacing("@.", with: "\(name[at..<dot]).")
  }

  private func file(named name: String) -> String? {
    var status = stat()
    return directories.map { "\($0)/\(name)" }.first { lstat($0, &status) == 0 }
  }

  /// The name that a link points to. Nil for other files, and for a link to another directory: that masks the unit, or
  /// only says where its file is stored.
  private func linkedUnit(at path: String) -> String? {
    var buffer = [CChar](repeating: 0, count: Int(PATH_MAX))
    let length: Int = readlink(path, &buffer, buffer.count)
    guard length > 0 else { return nil }
    let link = String(decoding: buffer.prefix(length).map(UInt8.init(truncatingIfNeeded:)), as: UTF8.self)
    let target: String = link.hasPrefix("/") ? link : (path.directoryPrefix ?? "") + link
    guard let directory = target.directoryPrefix else { return nil }
    let isUnitDirectory: Bool = directories.contains { $0.resolvingLinks == directory.resolvingLinks }
    return isUnitDirectory ? String(target.dropFirst(directory.count)) : nil
  }
}
