// JSON from other programs, read by key. Missing values are empty.

public enum JSONTree: Decodable, Sendable, Hashable {
  /// A string, a number, or `true`; empty for all else.
  case text(String)
  case list([JSONTree])
  case object([String: JSONTree])

  public static let null = JSONTree.text("")

  public init(from decoder: any Decoder) throws {
    let container = try decoder.singleValueContainer()
    if let text = try? container.decode(String.self) {
      self = .text(text)
    } else if let fields = try? container.decode([String: JSONTree].self) {
      self = .object(fields)
    } else if let elements = try? container.decode([JSONTree].self) {
      self = .list(elements)
    } else if let number = try? container.decode(Int.self) {
      self = .text("\(number)")
    } else {
      self = .text((try? container.decode(Bool.self)) == true ? "true" : "")
    }
  }

  public subscript(_ key: String) -> JSONTree {
    if case .object(let fields) = self { fields[key] ?? .null } else { .null }
  }

  public var list: [JSONTree] {
    if case .list(let elements) = self { elements } else { [] }
  }

  public var text: String {
    if case .text(let text) = self { text } else { "" }
  }

  public var number: Int? { Int(text) }
  public var isTrue: Bool { text == "true" }
}
