// Sends frames as fast as possible, from a separate thread.

import CTestTools
import Glibc
import HostTools
import NetworkTypes
import Synchronization

/// Frames that a node sends again and again, as fast as its kernel accepts them.
public final class Flood: Sendable {
  private let begin = Instant.now()
  private let shared = Mutex(Shared())

  private struct Shared {
    var isStopping = false
    var hasEnded = false
    var sent = 0
    var failure: Int32 = 0
    var end: Instant?
  }

  /// The result of a flood.
  public struct Record: Sendable, Hashable {
    /// Number of frames that the kernel accepted.
    public var sent: Int
    public var duration: Duration

    public var perSecond: Int { Int(Double(sent) / max(duration / .seconds(1), 0.001)) }
  }

  /// Starts immediately.
  ///
  /// - Parameter frames: complete Ethernet frames, which are sent in turn.
  public init(from node: TestbedNode, interface: String = "eth0", _ frames: [[UInt8]]) throws(TestbedError) {
    precondition(!frames.isEmpty, "no frames to send")
    let descriptor = try node.living().inNetwork { vipd_open_frame_socket(interface) }
    guard descriptor >= 0 else { throw TestbedError("\(node.name): cannot send frames on \(interface)", errno: errno) }
    node.beforePowerOff { [weak self] in _ = try? self?.stop() }
    do throws(TestbedError) {
      // A separate thread, because Swift's tasks share only a few.
      _ = try startThread(named: "vipd-flood") { [self] in run(descriptor, frames) }
    } catch {
      close(descriptor)
      throw error
    }
  }

  /// - Returns: how many frames were sent. The last one has been sent by then.
  @discardableResult
  public func stop() throws(TestbedError) -> Record {
    shared.withLock { $0.isStopping = true }
    while !shared.withLock({ $0.hasEnded }) { usleep(1000) }
    let (sent, failure, end) = shared.withLock { ($0.sent, $0.failure, $0.end ?? Instant.now()) }
    guard failure == 0 else { throw TestbedError("cannot send a flood", errno: failure) }
    return Record(sent: sent, duration: end - begin)
  }

  private func run(_ descriptor: Int32, _ frames: [[UInt8]]) {
    defer { close(descriptor) }
    let lengths = frames.map { UInt32($0.count) }
    let bytes = frames.flatMap(\.self)
    while true {
      let count = vipd_send_frames(descriptor, bytes, lengths, UInt(lengths.count))
      let code = errno
      let goesOn = shared.withLock { shared in
        if count > 0 { shared.sent += count }
        // A full queue is expected in a flood.
        if count < 0, code != ENOBUFS, code != EAGAIN, code != EINTR { shared.failure = code }
        shared.hasEnded = shared.isStopping || shared.failure != 0
        if shared.hasEnded { shared.end = Instant.now() }
        return !shared.hasEnded
      }
      guard goesOn else { return }
    }
  }
}

extension TestbedNode {
  /// Sends one complete Ethernet frame on eth0.
  public func send(frame: [UInt8]) throws(TestbedError) {
    let subject = "\(name): cannot send a frame"
    let socket = try Descriptor(living().inNetwork { vipd_open_frame_socket("eth0") }, for: subject)
    guard Glibc.send(socket.number, frame, frame.count, 0) == frame.count else {
      throw TestbedError(subject, errno: errno)
    }
  }
}
