// Resolves symbolic links.

import Glibc

extension String {
  /// The absolute form of a path, without symbolic links; nil if it cannot be resolved. May block.
  public var realPath: String? {
    guard let resolved = realpath(self, nil) else { return nil }
    defer { free(resolved) }
    return String(cString: resolved)
  }

  /// The ``realPath``, or the path itself if it cannot be resolved.
  public var resolvingLinks: String { realPath ?? self }
}
