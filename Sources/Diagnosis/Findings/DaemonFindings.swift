// Problems in the status of the running vipd. Pure: the status is passed in.

import ClusterConfiguration
import ControlAPI
import Glibc
import HostTools
import NetworkTypes
import TextOutput
import VRRP

struct DaemonFindings: Sendable {
  let context: DoctorContext
  let status: NodeStatus
  /// Older events are ignored.
  let memory: Duration

  var findings: [Finding] {
    let others = [file, clock, connections].compactMap(\.self) + addressConflicts + silentPeers + trackers + addresses
    return others + cluster(besides: others)
  }

  /// What vipd itself says about the cluster, as `vipctl status` shows it.
  ///
  /// - Parameter known: findings that may say the same about this node in more detail.
  private func cluster(besides known: [Finding]) -> [Finding] {
    (status.summary?.problems ?? []).compactMap { problem in
      // A vipd that has just started knows no holder yet.
      let isStart = problem.kind == .noHolder && problem.level == .warning
      let isElsewhere = problem.node.map { $0 != status.node } ?? false
      let isKnown =
        isElsewhere
        ? known.contains { $0.kind == .peerSilent && $0.subject == problem.node }
        : problem.kind == .nodeProblem && known.contains { problem.text.contains("\(status.node): \($0.subject) ") }
      guard !isStart, !isKnown else { return nil }
      let (why, fix): (String, [String]) =
        switch problem.kind {
        case .noHolder: ("clients get no answer", ["vipctl status --details"])
        case .severalHolders: ("clients may reach either one", ["vipctl status --details"])
        case .missingAddress, .unhealthyHolder: ("clients may get no answer", ["vipctl trackers"])
        case .cutOff: ("the others cannot reach this node", ["ip -brief link"])
        case .unreadyStandby: ("if the holder fails now, clients may get no answer", ["vipctl status --details"])
        case .silentNode, .stoppedNode:
          (
            context.routers.contains(where: \.needsMajority)
              ? "if another node fails too, there may be no majority" : "it cannot take over if the holder fails",
            [startCommand]
          )
        case .drainedNode: ("it takes over only if no other node can", ["vipctl resume"])
        default:
          (
            "it may not be able to take over, or to hold its addresses",
            [isElsewhere ? "vipctl doctor" : "vipctl trackers"]
          )
        }
      return Finding(
        .cluster, problem.level == .critical ? .error : .warning,
        problem.node ?? problem.virtualRouter ?? status.cluster,
        seen: problem.text, why: why, fix: fix, on: isElsewhere ? problem.node : nil)
    }
  }

  /// The fix for a peer whose vipd does not run. In the container of a vipd, the Swarm starts it.
  private var startCommand: String {
    SmallFile.text("/proc/1/comm") == "vipd\n" ? "docker service ps vipd" : "systemctl start vipd"
  }

  private var file: Finding? {
    guard let configuration = status.configuration else { return nil }
    if let rejection = configuration.rejected {
      return Finding(
        .notReloaded, .error, configuration.file, seen: "vipd rejected it at the last reload: \(rejection)",
        why: "vipd keeps the previous configuration, and would not start again",
        fix: ["vipctl check \(configuration.file.shellWord)"])
    }
    guard configuration.file == context.file.path, configuration.digest != context.file.digest else { return nil }
    return Finding(
      .notReloaded, .warning, configuration.file,
      seen: "it was changed after vipd read it \(configuration.loaded.inWords) ago",
      why: "vipd keeps the previous configuration until the next reload or restart", fix: ["vipctl reload"])
  }

  private var connections: Finding? {
    status.connections?.problem.map {
      Finding(
        .connections, .warning, "connections", seen: $0, why: ConnectionsStatus.consequence,
        fix: [
          $0.contains("libnftables1")
            ? "apt-get install libnftables1 && systemctl restart vipd" : "vipctl explain connections"
        ])
    }
  }

  private var clock: Finding? {
    guard let clock = status.clock, clock.steps > 0, let since = clock.sinceLastStep, since <= memory else {
      return nil
    }
    let step = clock.lastStep ?? .zero
    return Finding(
      .clock, .note, "clock",
      seen:
        "this host's clock was set \(step < .zero ? "back" : "forward") by \(max(step, .zero - step).inWords), \(since.inWords) ago"
        + (clock.steps > 1 ? " (\(clock.steps) times since vipd started)" : ""),
      why:
        "elections do not depend on it, but the nodes' logs cannot be compared, and certificates may seem to be expired",
      fix: ["timedatectl set-ntp true"])
  }

  private var addressConflicts: [Finding] {
    (status.addressConflicts ?? []).map { conflict in
      let virtual = context.routers.flatMap(\.addresses).map(\.address).first { "\($0.address)" == conflict.address }
      return Finding(
        .addressConflict, .error, conflict.address,
        seen:
          "\(conflict.hardwareAddress) on \(conflict.interface) also claims it, last seen \(conflict.lastHeard.inWords) ago",
        why: virtual == nil
          ? "two hosts have the same address, and packets to this node may reach the other one: change one address"
          : "two hosts have the same address, and clients may reach either one",
        fix: [virtual.map { "ip address del \($0) dev \(conflict.interface)" } ?? "ip -brief address"],
        on: conflict.hardwareAddress)
    }
  }

  /// Peers that should be Active instead of this node, and never sent an advertisement.
  private var silentPeers: [Finding] {
    context.peers.compactMap { peer in
      let known = status.peers.filter { $0.node == peer.name.rawValue }
      guard !known.isEmpty, known.allSatisfy({ $0.lastHeard == nil }) else { return nil }
      let ahead = context.routers.filter { router in
        guard let mine = router.members.first(where: { $0.node == context.node.name })?.priority,
          let theirs = router.members.first(where: { $0.node == peer.name })?.priority
        else { return false }
        return theirs > mine && router.preemption != .never && holds(router)
      }
      guard let router = ahead.first, status.uptime > router.interval.duration * 4 else { return nil }
      return Finding(
        .peerSilent, .warning, peer.name.rawValue,
        seen: "it has a higher priority in \(router.name), which this node holds, and sent no advertisement for "
          + "\(status.uptime.inWords)",
        why:
          "either its vipd is down or unhealthy, and cannot take over; or its advertisements do not arrive, and it also holds the "
          + "address",
        fix: [startCommand], on: peer.name.rawValue)
    }
  }

  private func holds(_ router: ClusterConfiguration.VirtualRouter) -> Bool {
    status.virtualRouters.contains { $0.name == router.name.rawValue && $0.state == .active }
  }

  private var addresses: [Finding] {
    status.virtualRouters.flatMap { router in
      router.addresses.compactMap { address in
        guard router.state == .active, !address.installed else { return nil }
        return Finding(
          .interface, .error, "\(router.name) \(address.address)",
          seen: "this node is Active, but the address is not on \(address.interface ?? "any interface")"
            + (address.problem.map { ": \($0)" } ?? ""),
          why: "no host answers for it",
          fix: address.interface.map { ["ip link set dev \($0) up"] } ?? ["vipctl status"])
      }
    }
  }

  // MARK: Trackers

  /// Trackers that were never up since vipd started: the mistake is in the file or in the host's setup.
  private var trackers: [Finding] {
    status.trackers.compactMap { tracker in
      guard !tracker.up, tracker.pending != true, (tracker.checks ?? 2) > 1,
        tracker.since > status.uptime - .seconds(5), status.uptime > .seconds(2),
        let configured = context.configuration.trackers.first(where: { $0.name.rawValue == tracker.name })
      else { return nil }
      let checks = tracker.checks.map { ", \($0) checks" } ?? ""
      return Finding(
        .tracker, .error, tracker.name,
        seen: "it has failed since vipd started (\(status.uptime.inWords)\(checks)): \(tracker.detail)",
        why:
          "the tracker cannot detect a failure, and this node does not take over from healthy nodes",
        fix: fix(configured.kind, tracker.detail))
    }
  }

  private func fix(_ kind: ClusterConfiguration.TrackerKind, _ detail: String) -> [String] {
    let isForbidden = detail.lowercased().contains("permission denied")
    switch kind {
    case .process(let check):
      switch check.match {
      case .name("dockerd"): return ["systemctl start docker"]
      case .name(let name): return ["systemctl start \(name.shellWord)"]
      case .commandLine(let text): return ["pgrep -af \(text.shellWord)"]
      }
    case .script(.program(let path, _)) where isForbidden: return ["chmod a+rx \(path.shellWord)"]
    case .script(.program(let path, let arguments)):
      return [asUser(([path] + arguments).map(\.shellWord).joined(separator: " "))]
    case .script(.shell(let text)): return [asUser("sh -c \(text.shellWord)")]
    case .http(let check):
      let url = "\(check.isSecure ? "https" : "http")://\(check.service)\(check.target)"
      var words = ["curl", "-v", "-X", check.method.shellWord]
      if let host = check.host { words += ["-H", "Host: \(host)".shellWord] }
      if !check.verifies { words.append("-k") }
      if let socket = check.socket { words += ["--unix-socket", socket.shellWord] }
      return [(words + [url.shellWord]).joined(separator: " ")]
    case .tcp(let service): return ["nc -vz \(service.host.shellWord) \(service.port)"]
    case .unit(let unit): return ["systemctl start \(unit.shellWord)"]
    case .file(let file): return ["ls -l \(file.path.shellWord)"]
    case .interface(let name): return ["ip link set dev \(name.shellWord) up"]
    case .docker, .swarm:
      if isForbidden, let socket = kind.engineSocket?.shellWord {
        return ["chgrp docker \(socket)", "chmod 0660 \(socket)"]
      }
      // Docker responds, so the service's name may be wrong, or its containers fail.
      guard case .docker(let check) = kind, let service = check.service, detail.hasPrefix(service + " ") else {
        return ["systemctl start docker"]
      }
      return ["docker service ls", "docker service ps --no-trunc \(service.shellWord)"]
    }
  }

  /// Runs a command as the user of scripts, if this host has it.
  private func asUser(_ command: String) -> String {
    (getpwnam("vipd-checks") == nil ? "" : "sudo -u vipd-checks ") + command
  }
}
