// Reads the attributes of a netlink message, also nested ones.

import CLibnl
import Glibc

/// An attribute of a netlink message. It points into the message, and is valid only as long as the message is.
struct NetlinkAttribute {
  private let pointer: UnsafeMutablePointer<nlattr>

  private init?(_ pointer: UnsafeMutablePointer<nlattr>?) {
    guard let pointer else { return nil }
    self.pointer = pointer
  }

  /// The message's attribute of this type; nil if it has none.
  ///
  /// - Parameter header: the structure between the netlink header and the attributes.
  init?<Header>(_ type: some BinaryInteger, in message: NetlinkSocket.Message, after header: Header.Type) {
    self.init(nlmsg_find_attr(message, CInt(MemoryLayout<Header>.size), CInt(type)))
  }

  /// The attribute of this type that is nested in this one; nil if there is none.
  subscript(type: some BinaryInteger) -> NetlinkAttribute? {
    NetlinkAttribute(nla_find(nla_data(pointer).assumingMemoryBound(to: nlattr.self), nla_len(pointer), CInt(type)))
  }

  /// A number in this host's byte order. Nil if the attribute has another size.
  func number<Number: FixedWidthInteger & BitwiseCopyable>(_ type: Number.Type) -> Number? {
    nla_len(pointer) == MemoryLayout<Number>.size ? nla_data(pointer).loadUnaligned(as: type) : nil
  }

  /// A number in network byte order. Nil if the attribute has another size.
  func bigEndian<Number: FixedWidthInteger & BitwiseCopyable>(_ type: Number.Type) -> Number? {
    number(type).map(Number.init(bigEndian:))
  }

  /// The value at an offset in the attribute's data. Nil if the data ends too early.
  func value<Value: BitwiseCopyable>(_ type: Value.Type, at offset: Int = 0) -> Value? {
    guard Int(nla_len(pointer)) >= offset + MemoryLayout<Value>.size else { return nil }
    return nla_data(pointer).loadUnaligned(fromByteOffset: offset, as: type)
  }

  var bytes: [UInt8] { Array(UnsafeRawBufferPointer(start: nla_data(pointer), count: Int(nla_len(pointer)))) }

  var text: String { String(decoding: bytes.prefix { $0 != 0 }, as: UTF8.self) }
}
