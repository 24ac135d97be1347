// Reads an open file to its end.

import SystemPackage

extension FileDescriptor {
  /// Reads from the current offset to the end, or until there are more than `limit` bytes. May block.
  ///
  /// - Throws: `Errno`.
  public func readToEnd(limit: Int = .max) throws -> [UInt8] {
    var bytes: [UInt8] = []
    var chunk = [UInt8](repeating: 0, count: 65_536)
    while bytes.count <= limit {
      let count = try chunk.withUnsafeMutableBytes { try read(into: $0) }
      if count == 0 { break }
      bytes += chunk[..<count]
    }
    return bytes
  }
}
