import FoundationEssentials

/// How vipd and vipctl write and read JSON.
public enum JSON {
  /// The value as a document for people and scripts: indented, sorted keys in snake case, and a newline at the end.
  public static func document(_ value: some Encodable) throws -> String {
    let encoder = JSONEncoder()
    encoder.outputFormatting = [.prettyPrinted, .sortedKeys, .withoutEscapingSlashes]
    encoder.keyEncodingStrategy = .convertToSnakeCase
    return String(decoding: try encoder.encode(value), as: UTF8.self) + "\n"
  }

  /// The value on one line, without a newline. Keys are sorted and otherwise unchanged.
  public static func line(_ value: some Encodable) throws -> String {
    let encoder = JSONEncoder()
    encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
    return String(decoding: try encoder.encode(value), as: UTF8.self)
  }

  /// Reads a value. Keys are not converted from snake case.
  ///
  /// - Throws: `DecodingError` if the bytes are not JSON, or do not fit the type.
  public static func decode<Value: Decodable>(_ type: Value.Type, from bytes: some Sequence<UInt8>) throws -> Value {
    try JSONDecoder().decode(type, from: Data(bytes))
  }

  /// Whether the text is one JSON object or array.
  public static func isObjectOrArray(_ text: String) -> Bool {
    struct AnyValue: Decodable {
      init(from decoder: any Decoder) {}
    }
    guard let first = text.first(where: { !$0.isWhitespace }), "{[".contains(first) else { return false }
    return (try? decode(AnyValue.self, from: text.utf8)) != nil
  }
}

/// A JSON object, written as a literal. Fields without a value are omitted.
public struct JSONObject: Encodable, ExpressibleByDictionaryLiteral {
  private struct Field: Encodable {
    let value: any Encodable

    func encode(to encoder: any Encoder) throws { try value.encode(to: encoder) }
  }

  private let fields: [String: Field]

  public init(dictionaryLiteral fields: (String, (any Encodable)?)...) {
    self.fields = Dictionary(uniqueKeysWithValues: fields).compactMapValues { $0.map(Field.init) }
  }

  public func encode(to encoder: any Encoder) throws { try fields.encode(to: encoder) }
}
