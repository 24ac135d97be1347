import Glibc

/// A keepalived on this host, as its command line describes it.
public struct KeepalivedProcess: Sendable, Hashable {
  /// The file that keepalived reads unless its command line names another one.
  public static let standardFile: String = "/etc/keepalived/keepalived.conf"

  /// The path of its configuration file.
  public let file: String
  /// The value that conditions in the file (`@word`) compare with; nil for the host's name.
  public let configurationID: String?

  public init(commandLine: String = "") {
    let arguments = commandLine.split { $0 == "\0" || $0 == "=" }
    func value(of options: Substring...) -> String? {
      arguments.drop { !options.contains($0) }.dropFirst().first.map(String.init)
    }
    file = value(of: "-f", "--use-file") ?? Self.standardFile
    configurationID = value(of: "-i", "--config-id")
  }

  /// The processes that root has started, with each configuration once. Empty if keepalived does not run.
  public static var running: [KeepalivedProcess] {
    let visible = Set(SmallFile.names(in: "/proc").compactMap(process(withID:)))
    // vipd's unit hides the processes of other users.
    if visible.isEmpty, access("/sys/fs/cgroup/system.slice/keepalived.service", F_OK) == 0 { return [Self()] }
    return visible.sorted { $0.file < $1.file }
  }

  private static func process(withID id: String) -> KeepalivedProcess? {
    guard SmallFile.text("/proc/\(id)/comm") == "keepalived\n" else { return nil }
    // Any user can give a process that name, and would choose which files are read.
    let isStartedByRoot = SmallFile.text("/proc/\(id)/status")?.contains("\nUid:\t0\t") == true
    // A zombie process has no command line.
    guard isStartedByRoot, let commandLine = SmallFile.text("/proc/\(id)/cmdline"), !commandLine.isEmpty else {
      return nil
    }
    return Self(commandLine: commandLine)
  }
}
