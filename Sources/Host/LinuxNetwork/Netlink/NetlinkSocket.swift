// Sends requests to the kernel over netlink in batches, and reads acknowledgements, dumps, and notifications. libnl
// opens the socket, and builds and parses messages. Its receive loop is not used: it stops at the first failed request
// of a batch, and hides ENOBUFS, after which vipd must read everything again.

import CLibnl
import CLinux
import Glibc
import NetworkTypes

/// The kernel's reply to one request.
struct Acknowledgement {
  /// 0 or an error number.
  var code: Int32
  /// The kernel's error message, if it sent one.
  var explanation: String?

  /// Whether the kernel has what the request should add: it has added it, or had it already.
  var confirmsAddition: Bool { code == 0 || code == EEXIST }
}

/// A non-blocking netlink socket. The kernel has handled a request by the time that the call which sends it returns.
final class NetlinkSocket {
  typealias Message = UnsafeMutablePointer<nlmsghdr>

  private let socket: OpaquePointer
  private var buffer = [UInt8](repeating: 0, count: 65_536)
  private var sequence: UInt32 = 0

  var descriptor: CInt { nl_socket_get_fd(socket) }

  /// The subject of error messages about these sockets.
  static let subject = "netlink"

  /// The multicast groups for changes to links, and to addresses of both families.
  static let linksAndAddresses = [clibnl_group_link, clibnl_group_ipv4_address, clibnl_group_ipv6_address]
  static let routesAndRules: [CInt] = [
    clibnl_group_ipv4_route, clibnl_group_ipv6_route, clibnl_group_ipv4_rule, clibnl_group_ipv6_rule,
  ]

  /// - Parameters:
  ///   - groups: the multicast groups whose notifications to receive.
  ///   - queueBytes: the size of the kernel's receive queue. If it is full, messages are dropped, and the next read
  ///     reports it.
  init(_ service: CInt = NETLINK_ROUTE, groups: [CInt] = [], queueBytes: CInt) throws(HostNetworkFailure) {
    guard let allocated = nl_socket_alloc() else {
      throw HostNetworkFailure(.openNetlinkSocket, on: Self.subject, code: ENOMEM)
    }
    socket = allocated
    guard nl_connect(allocated, service) == 0, nl_socket_set_nonblocking(allocated) == 0 else {
      throw HostNetworkFailure(.openNetlinkSocket, on: Self.subject, code: errno)
    }
    for group in groups where nl_socket_add_membership(allocated, group) != 0 {
      throw HostNetworkFailure(.setSocketOption("NETLINK_ADD_MEMBERSHIP"), on: Self.subject, code: errno)
    }
    enlargeReceiveQueue(of: descriptor, to: queueBytes)
    // Optional, because older kernels lack them: short acknowledgements, and error messages as text.
    for option in [NETLINK_CAP_ACK, NETLINK_EXT_ACK] {
      _ = setIntegerOption(descriptor, SOL_NETLINK, option, 1)
    }
  }

  deinit { nl_socket_free(socket) }
}

// MARK: - Reading

extension NetlinkSocket {
  enum ReadResult {
    /// Messages were read; there may be more.
    case messages
    /// The queue is empty.
    case drained
    /// The kernel dropped messages because the queue was full.
    case overrun
    case failed(Int32)
  }

  /// Reads with one system call, and passes each message to `body`.
  func read(_ body: (Message) -> Void) -> ReadResult {
    var sender = sockaddr_nl()
    var senderLength = socklen_t(MemoryLayout<sockaddr_nl>.size)
    let count = withUnsafeMutablePointer(to: &sender) { sender in
      sender.withMemoryRebound(to: sockaddr.self, capacity: 1) { address in
        recvfrom(descriptor, &buffer, buffer.count, 0, address, &senderLength)
      }
    }
    if count < 0 {
      switch errno {
      case EAGAIN, EWOULDBLOCK: return .drained
      case EINTR: return .messages
      case ENOBUFS: return .overrun
      case let code: return .failed(code)
      }
    }
    // Port 0 is the kernel. Messages from other processes are ignored.
    guard sender.nl_pid == 0 else { return .messages }
    buffer.withUnsafeMutableBytes { bytes in
      var rest = CInt(count)
      var next = bytes.baseAddress?.assumingMemoryBound(to: nlmsghdr.self)
      while let message = next, nlmsg_ok(message, rest) != 0 {
        body(message)
        next = nlmsg_next(message, &rest)
      }
    }
    return .messages
  }

  /// Discards messages that a failed exchange may have left in the queue.
  private func discardPending() {
    while true {
      switch read({ _ in }) {
      case .messages, .overrun: continue
      case .drained, .failed: return
      }
    }
  }
}

// MARK: - Requests

extension NetlinkSocket {
  /// The maximum number of requests in a batch. Their acknowledgements (1 KiB of kernel memory each) fit even into the
  /// receive queue of a socket that could not be enlarged.
  static let maxBatchSize = 256

  /// Sends all requests, in as few system calls as the batch limit allows, and reads their acknowledgements.
  /// - Parameter requests: complete messages; sequence numbers and NLM_F_ACK are filled in here.
  /// - Returns: one acknowledgement per request, in order.
  func exchange(_ requests: [[UInt8]]) -> [Acknowledgement] {
    stride(from: 0, to: requests.count, by: Self.maxBatchSize).flatMap { start in
      exchangeBatch(requests[start..<min(start + Self.maxBatchSize, requests.count)])
    }
  }

  private func exchangeBatch(_ requests: ArraySlice<[UInt8]>) -> [Acknowledgement] {
    discardPending()
    let firstSequence = sequence &+ 1
    var batch: [UInt8] = []
    for request in requests { append(request, to: &batch) }

    if let code = send(&batch) {
      return requests.map { _ in Acknowledgement(code: code) }
    }
    // Without an acknowledgement, it is unknown whether the request was performed. The caller treats that as a failure
    // and may repeat it.
    var replies = requests.map { _ in Acknowledgement(code: ETIMEDOUT, explanation: "no acknowledgement") }
    var outstanding = replies.count
    while outstanding > 0 {
      let reading = read { message in
        let index = Int(message.pointee.nlmsg_seq &- firstSequence)
        guard message.pointee.nlmsg_type == NLMSG_ERROR, replies.indices.contains(index) else { return }
        replies[index] = acknowledgement(in: message)
        outstanding -= 1
      }
      switch reading {
      case .messages, .overrun: continue
      case .drained, .failed: outstanding = 0
      }
    }
    return replies
  }

  /// Adds a request to a batch, with the next sequence number and the flag that asks for an acknowledgement.
  private func append(_ request: [UInt8], to batch: inout [UInt8]) {
    sequence &+= 1
    let start = batch.count
    batch += request
    // The next message starts at a multiple of four bytes.
    while !batch.count.isMultiple(of: Int(NLMSG_ALIGNTO)) { batch.append(0) }
    batch.withUnsafeMutableBytes { bytes in
      var header = bytes.loadUnaligned(fromByteOffset: start, as: nlmsghdr.self)
      header.nlmsg_seq = sequence
      header.nlmsg_flags |= UInt16(NLM_F_REQUEST | NLM_F_ACK)
      bytes.storeBytes(of: header, toByteOffset: start, as: nlmsghdr.self)
    }
  }

  /// Sends a batch with one system call. Returns nil, or the kernel's error number.
  private func send(_ batch: inout [UInt8]) -> Int32? {
    while true {
      let sent = Glibc.send(descriptor, batch, batch.count, 0)
      if sent >= 0 { return nil }
      if errno != EINTR { return errno }
    }
  }

  private func acknowledgement(in message: Message) -> Acknowledgement {
    guard nlmsg_datalen(message) >= MemoryLayout<nlmsgerr>.size, let data = nlmsg_data(message) else {
      return Acknowledgement(code: EPROTO)
    }
    let code = -data.loadUnaligned(as: nlmsgerr.self).error
    // With NETLINK_CAP_ACK, the attributes directly follow the header of the original request.
    let hasAttributes = message.pointee.nlmsg_flags & UInt16(NLM_F_ACK_TLVS) != 0
    let isCapped = message.pointee.nlmsg_flags & UInt16(NLM_F_CAPPED) != 0
    guard hasAttributes, isCapped,
      let text = nlmsg_find_attr(message, CInt(MemoryLayout<nlmsgerr>.size), CInt(NLMSGERR_ATTR_MSG.rawValue))
    else { return Acknowledgement(code: code) }
    return Acknowledgement(code: code, explanation: nla_get_string(text).map { String(cString: $0) })
  }
}

// MARK: - Dumps

extension NetlinkSocket {
  /// Requests a complete list, and returns what `parse` makes of each message.
  ///
  /// If the list changes during a dump, entries may be missing, and the kernel reports the interruption. The dump is
  /// then repeated up to 8 times.
  ///
  /// - Throws: If the kernel reports an error, or each dump was interrupted.
  func dump<Entry>(_ request: [UInt8], for attempt: KernelOperation = .readInterfaces, parse: (Message) -> Entry?)
    throws(HostNetworkFailure) -> [Entry]
  {
    let maxRepetitions = 8
    for _ in 0...maxRepetitions {
      var entries: [Entry] = []
      let isComplete = try dumpOnce(request, attempt) { message in
        if let entry = parse(message) { entries.append(entry) }
      }
      if isComplete { return entries }
    }
    throw HostNetworkFailure(attempt, on: Self.subject, code: EAGAIN, explanation: "the list kept changing")
  }

  /// A dump that fails halfway ends like any other, but with a negative error number. `netlink_dump_done` in the kernel
  private func endOfDump(_ message: Message) -> Acknowledgement {
    guard nlmsg_datalen(message) >= MemoryLayout<Int32>.size, let data = nlmsg_data(message) else {
      return Acknowledgement(code: 0)
    }
    return Acknowledgement(code: max(0, -data.loadUnaligned(as: Int32.self)))
  }

  /// Requests a list, and passes each of its messages to `body`. Returns whether the list is complete.
  private func dumpOnce(_ request: [UInt8], _ attempt: KernelOperation, _ body: (Message) -> Void)
    throws(HostNetworkFailure)
    -> Bool
  {
    discardPending()
    var isComplete = true
    var batch: [UInt8] = []
    append(request, to: &batch)
    var outcome = send(&batch).map { Acknowledgement(code: $0) }
    while outcome == nil {
      let reading = read { message in
        guard message.pointee.nlmsg_seq == sequence else { return }
        if message.pointee.nlmsg_flags & UInt16(NLM_F_DUMP_INTR) != 0 { isComplete = false }
        switch CInt(message.pointee.nlmsg_type) {
        case NLMSG_DONE: outcome = endOfDump(message)
        case NLMSG_ERROR: outcome = acknowledgement(in: message)
        default: body(message)
        }
      }
      switch reading {
      case .messages: continue
      case .overrun: isComplete = false
      case .drained: outcome = outcome ?? Acknowledgement(code: EPROTO, explanation: "the list is incomplete")
      case .failed(let code): outcome = Acknowledgement(code: code)
      }
    }
    if let outcome, outcome.code != 0 {
      throw HostNetworkFailure(attempt, on: Self.subject, code: outcome.code, explanation: outcome.explanation)
    }
    return isComplete
  }
}
