// The parts of a path, as text. Unlike `FilePath`, this normalizes nothing, and pure modules can use it.

extension String {
  /// The last component of a path; empty if it has none.
  public var baseName: String { String(split(separator: "/").last ?? "") }

  /// The directory in a path, with its final slash; nil if the path is only a name.
  public var directoryPrefix: String? { lastIndex(of: "/").map { String(self[...$0]) } }
}
