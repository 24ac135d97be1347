/// A set or a map of nftables, and the commands that change it.
///
/// Its type is always declared with `typeof`. If libnftables 1.1.3 writes a set that is declared with `type`, an older
/// `nft` on the same host crashes when it reads that set.
struct NamedSet {
  private let kind: String
  /// The family, the table, and the name.
  private let path: String
  private let properties: String

  /// - Parameters:
  ///   - key: an nft expression that has the type of the keys.
  ///   - value: the same for the values of a map; nil for a set.
  ///   - options: further properties, each with its semicolon.
  init(_ name: String, in table: String, key: String, value: String? = nil, options: String = "") {
    kind = value == nil ? "set" : "map"
    path = "\(table) \(name)"
    let type = if let value { "\(key) : \(value)" } else { key }
    properties = "typeof \(type); \(options)"
  }

  /// Creates the set. An existing one keeps its elements.
  var definition: String { "add \(kind) \(path) { \(properties) }\n" }

  /// Adds elements by declaring the set again. For `add element`, libnftables would first read all elements of all
  /// programs' sets, such as a blocklist.
  func adding(_ elements: [String]) -> String {
    elements.isEmpty ? "" : "add \(kind) \(path) { \(properties) elements = \(list(elements)); }\n"
  }

  /// Deletes elements, which must exist. This is slow beside large sets, and nft has no other form for it.
  func deleting(_ keys: [String]) -> String {
    keys.isEmpty ? "" : "delete element \(path) \(list(keys))\n"
  }

  func replacingAll(with elements: [String]) -> String { "flush \(kind) \(path)\n" + adding(elements) }

  private func list(_ elements: [String]) -> String { "{ \(elements.joined(separator: ",\n")) }" }
}
