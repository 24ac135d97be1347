// The body of every message between nodes: records of kind (1 byte), length (2), and value. Channel.md lists their fields.
//
// There is no version number. A reader skips kinds that it does not know, and bytes after the fields that it knows. So a new version may
// add kinds and append fields, and must never change one. A list is never inside a record's fields without its count.

import NetworkTypes

public struct Record: Sendable, Hashable {
  public var kind: Kind
  /// At most 65,535 bytes.
  public var value: [UInt8]

  /// Not an enum, because a newer node may send kinds that this one does not know.
  public struct Kind: Sendable, Hashable {
    public let rawValue: UInt8

    public init(_ rawValue: UInt8) { self.rawValue = rawValue }

    // In the lane for states.
    public static let hello = Kind(1)
    public static let network = Kind(2)
    public static let router = Kind(3)
    public static let ballot = Kind(4)
    public static let statusPart = Kind(5)

    // In a node's status.
    public static let node = Kind(16)
    public static let role = Kind(17)
    public static let tracker = Kind(18)
    public static let problem = Kind(19)
    public static let transition = Kind(20)
    public static let move = Kind(21)

    // In the lane for connections.
    public static let stream = Kind(32)
    public static let serves = Kind(33)
    public static let abandoned = Kind(34)
    public static let reset = Kind(35)
    public static let began = Kind(36)
    public static let ended = Kind(37)
    public static let complete = Kind(38)
  }

  public init(_ kind: Kind, value: [UInt8] = []) {
    self.kind = kind
    self.value = value
  }

  public init(_ kind: Kind, fields write: (inout FieldWriter) -> Void) {
    var fields = FieldWriter()
    write(&fields)
    self.init(kind, value: fields.bytes)
  }

  /// In bytes, with kind and length.
  public var size: Int { 3 + value.count }

  /// Reads the fields; nil if one is missing or invalid.
  @inlinable @inline(__always)
  public func read<Value>(_ read: (inout FieldReader) throws -> Value) -> Value? {
    var fields = FieldReader(value[...])
    return try? read(&fields)
  }
}

extension [Record] {
  /// All whole records in these bytes.
  public init(reading bytes: ArraySlice<UInt8>) {
    self = []
    var rest = FieldReader(bytes)
    while let kind = try? rest.number(UInt8.self), let value = try? rest.countedBytes() {
      append(Record(Record.Kind(kind), value: value))
    }
  }

  /// The valid records of one kind.
  @inlinable @inline(__always)
  public func all<Value>(_ kind: Record.Kind, _ read: (inout FieldReader) throws -> Value) -> [Value] {
    var values: [Value] = []
    for record in self where record.kind.rawValue == kind.rawValue {
      if let value = record.read(read) { values.append(value) }
    }
    return values
  }

  public var bytes: [UInt8] {
    var fields = FieldWriter()
    for record in self {
      fields.number(record.kind.rawValue)
      fields.countedBytes(record.value)
    }
    return fields.bytes
  }
}

// MARK: - Fields
// The generic functions are inlinable, because a build without whole-module optimization would run them ten times as slowly.

/// Appends fields in network byte order.
public struct FieldWriter: Sendable {
  @usableFromInline var bytes: [UInt8] = []

  init(capacity: Int = 64) { bytes.reserveCapacity(capacity) }

  @inlinable @inline(__always)
  public mutating func number(_ number: some FixedWidthInteger) { bytes.append(bigEndian: number) }

  /// One byte. The first flag is its lowest bit.
  public mutating func flags(_ flags: Bool...) {
    number(flags.reversed().reduce(0 as UInt8) { byte, flag in byte << 1 | (flag ? 1 : 0) })
  }

  /// 16 bytes: an IPv4 address as an IPv4-mapped one (RFC 4291 §2.5.5.2), and nil as zeros.
  public mutating func address(_ address: IPAddress?) {
    switch address {
    case .v4(let address)?: number(0xffff << 32 | UInt128(address.rawValue))
    case .v6(let address)?: number(address.rawValue)
    case nil: number(0 as UInt128)
    }
  }

  /// 4 bytes, rounded down. Longer times become 49 days.
  public mutating func milliseconds(_ duration: Duration) {
    number(UInt32(clamping: duration.attoseconds / 1_000_000_000_000_000))
  }

  /// UTF-8 after its length. Nil is the empty text.
  public mutating func text(_ text: String?) { countedBytes(Array((text ?? "").utf8)) }

  mutating func fixedBytes(_ more: [UInt8]) { bytes += more }

  /// After their number, in 2 bytes.
  mutating func countedBytes(_ more: [UInt8]) {
    number(UInt16(clamping: more.count))
    bytes += more.prefix(Int(UInt16.max))
  }
}

/// Reads what ``FieldWriter`` has written. Each function throws if too few bytes are left, or if they are not a valid value.
public struct FieldReader: Sendable {
  private var rest: ArraySlice<UInt8>

  public struct InvalidField: Error {
    public init() {}
  }

  /// A byte of flags. Those that a version does not know are ignored.
  public struct Flags: Sendable {
    fileprivate let byte: UInt8

    public subscript(position: Int) -> Bool { byte >> position & 1 == 1 }
  }

  @usableFromInline
  init(_ bytes: ArraySlice<UInt8>) { rest = bytes }

  @inlinable @inline(__always)
  public mutating func number<Number: FixedWidthInteger & BitwiseCopyable>(_ type: Number.Type = Number.self) throws
    -> Number
  {
    try take(Number.bitWidth / 8).withUnsafeBytes { bytes in Number(bigEndian: bytes.loadUnaligned(as: Number.self)) }
  }

  public mutating func flags() throws -> Flags { Flags(byte: try number()) }

  public mutating func address() throws -> IPAddress {
    let number = try number(UInt128.self)
    let isMapped = number >> 32 == 0xffff
    return isMapped
      ? .v4(IPv4Address(rawValue: UInt32(truncatingIfNeeded: number))) : .v6(IPv6Address(rawValue: number))
  }

  public mutating func milliseconds() throws -> Duration { .milliseconds(try number(UInt32.self)) }

  public mutating func text() throws -> String { String(decoding: try countedBytes(), as: UTF8.self) }

  /// Nil if the text is empty.
  public mutating func optionalText() throws -> String? {
    let text = try text()
    return text.isEmpty ? nil : text
  }

  mutating func fixedBytes(_ count: Int) throws -> [UInt8] { Array(try take(count)) }

  mutating func countedBytes() throws -> [UInt8] { try fixedBytes(Int(try number(UInt16.self))) }

  /// The bytes that were not read.
  var remainder: ArraySlice<UInt8> { rest }

  /// For a field that not all numbers are valid for.
  @inlinable @inline(__always)
  public static func valid<Value>(_ value: Value?) throws -> Value {
    guard let value else { throw InvalidField() }
    return value
  }

  @usableFromInline
  mutating func take(_ count: Int) throws -> ArraySlice<UInt8> {
    guard count <= rest.count else { throw InvalidField() }
    defer { rest = rest.dropFirst(count) }
    return rest.prefix(count)
  }
}

extension [UInt8] {
  @inlinable @inline(__always)
  mutating func append(bigEndian number: some FixedWidthInteger) {
    Swift.withUnsafeBytes(of: number.bigEndian) { append(contentsOf: $0) }
  }
}
