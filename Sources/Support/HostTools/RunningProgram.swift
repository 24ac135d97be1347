import Glibc

/// The program that this process runs.
public enum RunningProgram {
  /// The path from which this program was started; nil if /proc cannot be read. After a package upgrade, the new
  /// version is there.
  public static var path: String? {
    // The command line is preferred, because /proc/self/exe follows a file that was renamed.
    let name = SmallFile.text("/proc/self/cmdline")?.prefix { $0 != "\0" } ?? ""
    if name.hasPrefix("/") { return String(name) }
    var target = [CChar](repeating: 0, count: Int(PATH_MAX))
    let length = readlink("/proc/self/exe", &target, target.count)
    guard length > 0 else { return nil }
    return String(decoding: target[..<length].map(UInt8.init(truncatingIfNeeded:)), as: UTF8.self)
  }
}
