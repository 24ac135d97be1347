import Glibc
import TextOutput

/// Sends and receives messages over pipes, each as one line of JSON. No call waits beyond its deadline.
struct LineChannel {
  /// The longest line. A cluster file takes up to 1 MiB in it.
  static let maxLineBytes: Int = 4 << 20
  /// Tells a message from what a login's profile prints.
  private static let prefix: [UInt8] = Array("vipctl-apply ".utf8)
  private static let newline: UInt8 = 10
  private static let maxPauseInLine: Duration = .seconds(3)

  enum Input<Message> {
    case message(Message)
    /// A line that is no message.
    case text(String)
    /// No whole line has arrived.
    case nothing
    case end
  }

  let descriptor: CInt
  private var buffer: [UInt8] = []

  init(reading descriptor: CInt) { self.descriptor = descriptor }

  /// Returns the next line, without waiting.
  ///
  /// - Throws: If the line is too long, or is an invalid message.
  mutating func next<Message: Decodable>(_ type: Message.Type) throws -> Input<Message> {
    var end: Int? = buffer.firstIndex(of: Self.newline)
    while end == nil {
      guard buffer.count <= Self.maxLineBytes else { throw CommandFailure("a message is longer than 4 MiB") }
      guard Self.wait(for: POLLIN, on: [descriptor], until: .now) else { return .nothing }
      var chunk = [UInt8](repeating: 0, count: 65_536)
      let count: Int = read(descriptor, &chunk, chunk.count)
      guard count > 0 else { return count < 0 && [EAGAIN, EINTR].contains(errno) ? .nothing : .end }
      end = chunk[..<count].firstIndex(of: Self.newline).map { buffer.count + $0 }
      buffer += chunk[..<count]
    }
    let line: [UInt8] = Array(buffer.prefix(end ?? 0))
    buffer.removeFirst(line.count + 1)
    guard line.starts(with: Self.prefix) else { return .text(String(decoding: line, as: UTF8.self)) }
    guard let message = try? JSON.decode(type, from: line.dropFirst(Self.prefix.count)) else {
      throw CommandFailure("a message is not understood (is vipctl the same version on both hosts?)")
    }
    return .message(message)
  }

  /// Waits for the next line, however long that takes, or for a text that stays without an end, as a prompt does. Nil at
  /// the end of the input.
  mutating func nextText() throws -> (text: String, hasEnd: Bool)? {
    while true {
      switch try next(ApplyResponse.self) {
      case .text(let text): return (text, true)
      case .end: return nil
      case .message: continue
      case .nothing:
        let limit: Duration = buffer.isEmpty ? .seconds(60) : Self.maxPauseInLine
        let hasMore: Bool = Self.wait(for: POLLIN, on: [descriptor], until: .now + limit)
        if !hasMore, !buffer.isEmpty { return (String(decoding: exchange(&buffer, with: []), as: UTF8.self), false) }
      }
    }
  }

  static func send(_ message: some Encodable, to descriptor: CInt, by deadline: ContinuousClock.Instant) throws {
    // A profile's last line may lack its end.
    try write([newline] + prefix + JSON.line(message).utf8 + [newline], to: descriptor, by: deadline)
  }

  static func write(_ bytes: [UInt8], to descriptor: CInt, by deadline: ContinuousClock.Instant) throws {
    var rest: ArraySlice<UInt8> = bytes[...]
    while !rest.isEmpty {
      guard wait(for: POLLOUT, on: [descriptor], until: deadline) else { throw CommandFailure("it takes no input") }
      // A pipe that is ready takes this much without blocking. pipe(7)
      let count: Int = rest.withUnsafeBytes { Glibc.write(descriptor, $0.baseAddress, min($0.count, Int(PIPE_BUF))) }
      guard count > 0 else { throw CommandFailure("the connection has ended") }
      rest.removeFirst(count)
    }
  }

  /// Whether one of the descriptors has become ready.
  static func wait(for event: CInt, on descriptors: [CInt], until deadline: ContinuousClock.Instant) -> Bool {
    var entries: [pollfd] = descriptors.map { pollfd(fd: $0, events: Int16(event), revents: 0) }
    while true {
      let milliseconds = CInt(clamping: Int(max(0, (deadline - .now) / .milliseconds(1)).rounded(.up)))
      let count: CInt = poll(&entries, nfds_t(entries.count), milliseconds)
      if count >= 0 || errno != EINTR { return count > 0 }
    }
  }
}
