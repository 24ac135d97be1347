// The JSON form of times and missing values: seconds as numbers with milliseconds, and null for required keys without a
// value.

/// A time in seconds, as a JSON number rounded to milliseconds.
@propertyWrapper
public struct Seconds: Codable, Sendable, Hashable {
  private static let maxSeconds = 1e12
  private static let attosecondsPerMillisecond = 1e15

  public var wrappedValue: Duration

  public init(wrappedValue: Duration) { self.wrappedValue = wrappedValue }

  /// - Throws: `DecodingError` if the value is not a number, or is too large. The JSON comes from another program, and
  ///   must not cause an overflow.
  public init(from decoder: any Decoder) throws {
    let seconds = try Double(from: decoder)
    guard seconds.magnitude < Self.maxSeconds else {
      throw DecodingError.dataCorrupted(
        .init(codingPath: decoder.codingPath, debugDescription: "time out of range: \(seconds) s"))
    }
    wrappedValue = .milliseconds(Int64((seconds * 1000).rounded()))
  }

  /// - Throws: Only the encoder's own errors.
  public func encode(to encoder: any Encoder) throws {
    let (seconds, attoseconds) = wrappedValue.components
    let milliseconds = (Double(attoseconds) / Self.attosecondsPerMillisecond).rounded()
    try ((Double(seconds) * 1000 + milliseconds) / 1000).encode(to: encoder)
  }
}

/// A time in seconds, or null.
@propertyWrapper
public struct OptionalSeconds: Codable, Sendable, Hashable {
  public var wrappedValue: Duration?

  public init(wrappedValue: Duration?) { self.wrappedValue = wrappedValue }

  /// - Throws: `DecodingError` if the value is neither null nor a number, or is out of range.
  public init(from decoder: any Decoder) throws { wrappedValue = try Seconds?(from: decoder)?.wrappedValue }

  /// - Throws: Only the encoder's own errors.
  public func encode(to encoder: any Encoder) throws {
    try wrappedValue.map(Seconds.init(wrappedValue:)).encode(to: encoder)
  }
}

/// An optional value that is written as null if it is missing; its key is not omitted.
@propertyWrapper
public struct ExplicitNull<Value: Codable & Sendable & Hashable>: Codable, Sendable, Hashable {
  public var wrappedValue: Value?

  public init(wrappedValue: Value?) { self.wrappedValue = wrappedValue }

  /// - Throws: `DecodingError` if the value is neither null nor a valid `Value`.
  public init(from decoder: any Decoder) throws { wrappedValue = try Value?(from: decoder) }

  /// - Throws: Only the encoder's own errors.
  public func encode(to encoder: any Encoder) throws { try wrappedValue.encode(to: encoder) }
}

/// A flag whose key is present only while it is set.
@propertyWrapper
public struct OmittedIfFalse: Codable, Sendable, Hashable {
  public var wrappedValue: Bool

  public init(wrappedValue: Bool) { self.wrappedValue = wrappedValue }
}

extension KeyedDecodingContainer {
  func decode<Value>(_ type: ExplicitNull<Value>.Type, forKey key: Key) throws -> ExplicitNull<Value> {
    ExplicitNull(wrappedValue: try decodeIfPresent(Value.self, forKey: key))
  }

  func decode(_ type: OmittedIfFalse.Type, forKey key: Key) throws -> OmittedIfFalse {
    OmittedIfFalse(wrappedValue: try decodeIfPresent(Bool.self, forKey: key) ?? false)
  }
}

extension KeyedEncodingContainer {
  mutating func encode(_ flag: OmittedIfFalse, forKey key: Key) throws {
    if flag.wrappedValue { try encode(true, forKey: key) }
  }
}
