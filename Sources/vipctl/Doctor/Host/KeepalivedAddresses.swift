// Finds out whether a keepalived on this host has a virtual address. keepalived 2.2 does not mark its addresses in the
// kernel, so only its configuration shows that. A keepalived that only balances load has none.

import Convert
import HostTools
import NetworkTypes
import TextOutput

extension KeepalivedProcess {
  /// The limit on the number of included files that are read, because files may include each other.
  private static let maxIncludes: Int = 1000

  /// The virtual addresses in its configuration, each with the path of its file. Unreadable files are skipped.
  var virtualAddresses: [(address: IPAddress, file: String)] {
    guard let main = Self.source(at: file) else { return [] }
    let hostName = (SmallFile.text("/proc/sys/kernel/hostname") ?? "").prefix { $0 != "." && $0 != "\n" }
    var remaining = Self.maxIncludes
    let parsed = KeepalivedFile(reading: main, configurationID: configurationID ?? String(hostName)) { pattern, file in
      let directory = file.directoryPrefix ?? ""
      let included = paths(matching: pattern.hasPrefix("/") ? pattern : directory + pattern).prefix(remaining)
      remaining -= included.count
      return included.compactMap(Self.source(at:))
    }
    return Self.addressEntries(in: parsed.statements).compactMap { entry in
      IPAddress(entry.keyword.prefix { $0 != "/" }).map { ($0, entry.place.file) }
    }
  }

  private static func source(at path: String) -> KeepalivedSource? {
    guard let bytes = SmallFile.head(path, limit: SmallFile.maxTextSize) else { return nil }
    return KeepalivedSource(file: path, text: String(decoding: bytes, as: UTF8.self))
  }

  /// The lines of all lists `virtual_ipaddress` and `virtual_ipaddress_excluded`, whatever else is wrong with the file.
  private static func addressEntries(in statements: [KeepalivedStatement]) -> [KeepalivedStatement] {
    statements.enumerated().flatMap { index, statement -> [KeepalivedStatement] in
      guard statement.keyword.hasPrefix("virtual_ipaddress") else { return addressEntries(in: statement.block ?? []) }
      // Without braces, keepalived takes the next lines for the list.
      return statement.block ?? Array(statements[(index + 1)...])
    }
  }
}
