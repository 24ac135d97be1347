import CLibnl
import CLinux
import Glibc
import NetworkTypes

/// Runs nft scripts with libnftables, which it loads for the first script.
///
/// The library also reads other programs' sets. It can crash on those of a newer version, and large ones make it slow.
final class NftablesSession {
  private var context: OpaquePointer?

  /// How long the thread sleeps after a script that has used this much CPU time. It is a real-time thread, which would
  /// otherwise starve the host's services. The rest is limited, because the rules' lease runs out meanwhile.
  static func rest(after cpuTime: Duration) -> Duration? {
    cpuTime > .milliseconds(100) ? min(cpuTime, .milliseconds(500)) : nil
  }

  /// Performs a script completely or not at all.
  func run(_ script: String, isDryRun: Bool = false) throws(HostNetworkFailure) {
    var failure = HostNetworkFailure(.keepConnections, on: "libnftables.so.1", code: ENOENT)
    guard let context = try openContext() else { throw failure }
    let start = Self.threadCPUTime
    let message = clinux_packet_rules_change(context, script, isDryRun)
    if let rest = Self.rest(after: Self.threadCPUTime - start) {
      usleep(useconds_t(clamping: Int(rest / .microseconds(1)) + 1))
    }
    guard let message else { return }
    // "internal:0:0-0: Error: Could not process rule: Operation not permitted", and then the rule.
    failure.subject = "nftables"
    let firstLine = String(cString: message).prefix { $0 != "\n" }
    failure.cause = String(firstLine.split(separator: "Error: ").last ?? "")
    failure.remedy =
      "needs CAP_NET_ADMIN and the modules nft_ct, nft_dup_ipv4, nft_fib_ipv4, nft_reject_ipv4, or those for ipv6"
    throw failure
  }

  /// - Returns: Nil if the library is missing.
  private func openContext() throws(HostNetworkFailure) -> OpaquePointer? {
    if let context { return context }
    // A trial, because libnftables exits the process if it cannot open such a socket.
    _ = try NetlinkSocket(NETLINK_NETFILTER, queueBytes: 1 << 15)
    context = clinux_packet_rules_open()
    return context
  }

  private static var threadCPUTime: Duration {
    var time = timespec()
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time)
    return .seconds(time.tv_sec) + .nanoseconds(time.tv_nsec)
  }
}
