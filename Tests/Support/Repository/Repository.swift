import Glibc

/// Where tests find the examples, pages, and scripts of this repository.
public enum Repository {
  /// The absolute path of the directory with Package.swift, without a slash at its end.
  public static let root = #filePath.split(separator: "/").dropLast(4).map { part in "/\(part)" }.joined()

  /// Whether tests write the files that they otherwise compare: `RECORD=1 Tests/run …`.
  public static var isRecording: Bool { getenv("RECORD") != nil }
}
