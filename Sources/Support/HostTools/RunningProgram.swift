// The program that this process runs.

import Glibc

package enum RunningProgram {
  /// Where it was started from. After a package upgrade, the new version is there.
  package static var path: String? {
    // Not `exe`, if possible: that link follows a file that was renamed.
    let name = SmallFile.text("/proc/self/cmdline")?.prefix { $0 != "\0" } ?? ""
    if name.hasPrefix("/") { return String(name) }
    var target = [CChar](repeating: 0, count: Int(PATH_MAX))
    let length = readlink("/proc/self/exe", &target, target.count)
    return length > 0 ? String(decoding: target[..<length].map(UInt8.init(truncatingIfNeeded:)), as: UTF8.self) : nil
  }
}
