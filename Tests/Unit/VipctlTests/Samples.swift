// The status of nodes in common situations.

import NetworkTypes
import ProblemTypes
import TextOutput
import VRRP

@testable import Status

extension NodeStatus {
  /// The holder, without any problem.
  static let fine = NodeStatus(
    cluster: "swarm-prod", node: "swarm1", version: "0.1.0", uptime: .seconds(252),
    virtualRouters: [
      VirtualRouterStatus(
        name: "ingress", family: .ipv4, vrid: 12, interface: "eth0", state: .active, since: .milliseconds(251_400),
        priority: 200, effectivePriority: 200, reason: "no other node has advertised a higher priority",
        activeRouter: HolderStatus(node: "swarm1", address: "10.0.10.31", priority: 200),
        addresses: [
          VirtualAddressStatus(address: "10.0.10.39/24", installed: true, interface: "eth0"),
          VirtualAddressStatus(address: "203.0.113.9/28", installed: true, interface: "eth1"),
        ],
        transitions: 1, advertisementsSent: 252, advertisementsReceived: 0, discarded: ["ttl": 0, "checksum": 0],
        adjustments: [], interval: .seconds(1), protocolVersion: 3, checks: .passing)
    ],
    trackers: [
      TrackerStatus(name: "docker", kind: "process", up: true, weight: -120, since: .seconds(252), detail: "pid 812"),
      TrackerStatus(
        name: "proxy", kind: "script", up: true, weight: -120, since: .seconds(250), detail: "exit status 0",
        duration: .milliseconds(12), output: "", streak: 250),
    ],
    peers: [
      PeerStatus(node: "swarm2", address: "10.0.10.32", lastHeard: nil),
      PeerStatus(node: "swarm3", address: "10.0.10.33", lastHeard: .seconds(201), priority: 0),
    ],
    summary: ClusterSummary(problems: [], addresses: []),
    health: NodeHealth(isHealthy: true),
    configuration: ConfigurationStatus(file: "/etc/vipd/vipd.yaml", digest: "a1b2c3", loaded: .seconds(252)), pid: 811)

  /// dockerd has died on this node, and another node has taken over.
  static let failedOver: NodeStatus = {
    var status = fine
    status.virtualRouters[0].state = .backup
    status.virtualRouters[0].since = .milliseconds(9_870)
    status.virtualRouters[0].effectivePriority = 80
    status.virtualRouters[0].adjustments = [PriorityAdjustment(tracker: "docker", amount: -120)]
    status.virtualRouters[0].reason = "swarm2 advertises priority 150, which is above 80"
    status.virtualRouters[0].activeRouter = HolderStatus(node: "swarm2", address: "10.0.10.32", priority: 150)
    status.virtualRouters[0].addresses[0].installed = false
    status.virtualRouters[0].addresses[1].installed = false
    status.virtualRouters[0].transitions = 2
    status.virtualRouters[0].successor = "swarm1"
    status.virtualRouters[0].problem = "docker fails"
    status.virtualRouters[0].discarded = ["ttl": 3, "checksum": 0, "peer": 12]
    status.trackers[0] = TrackerStatus(
      name: "docker", kind: "process", up: false, weight: -120, since: .milliseconds(10_200),
      detail: "no process of the name dockerd")
    status.peers[0] = PeerStatus(
      node: "swarm2", address: "10.0.10.32", lastHeard: .milliseconds(430), checksum: "pseudo_header", priority: 150)
    status.health = NodeHealth(
      isHealthy: false, problems: [Problem(.tracker, "docker fails: no process of the name dockerd")])
    return status
  }()

  /// The interface is missing, and the two families have different states.
  static let interfaceMissing: NodeStatus = {
    var status = fine
    status.virtualRouters[0].state = .initialize
    status.virtualRouters[0].interface = nil
    status.virtualRouters[0].since = .seconds(7_500)
    status.virtualRouters[0].reason = "no interface holds 10.0.10.31: plug it in, or correct the node's address"
    status.virtualRouters[0].activeRouter = nil
    for index in status.virtualRouters[0].addresses.indices {
      status.virtualRouters[0].addresses[index].installed = false
    }
    status.virtualRouters.append(
      VirtualRouterStatus(
        name: "ingress", family: .ipv6, vrid: 12, interface: "eth0", state: .active, since: .seconds(300_000),
        priority: 200, effectivePriority: 210, reason: "no other node has advertised a higher priority",
        activeRouter: HolderStatus(node: "swarm1", address: "fd10::31", priority: 200),
        addresses: [
          VirtualAddressStatus(address: "fe80::c/64", installed: true),
          VirtualAddressStatus(
            address: "fd10::39/64", installed: false, interface: "eth0",
            problem: "cannot be added: operation not permitted (needs CAP_NET_ADMIN)"),
        ],
        transitions: 1, advertisementsSent: 9, advertisementsReceived: 0, discarded: [:],
        adjustments: [PriorityAdjustment(tracker: "docker", amount: 10)], interval: .seconds(1), protocolVersion: 3,
        checks: .failing))
    status.trackers[1] = TrackerStatus(
      name: "proxy", kind: "script", up: false, weight: 0, since: .seconds(61), detail: "exit status 1",
      output: "curl: (7) Failed to connect to 127.0.0.1 port 443\u{1b}[2J after 0 ms: Couldn't connect to server")
    status.health = NodeHealth(
      isHealthy: false,
      problems: [
        Problem(
          .blocked,
          "ingress (ipv4) does not participate: no interface holds 10.0.10.31: plug it in, or correct the node's address"
        ),
        Problem(.blocked, "ingress: fd10::39/64 is not installed"), Problem(.tracker, "proxy fails: exit status 1"),
      ])
    status.configuration.rejected = """
      vipd.yaml:3:5: unknown key "nods"; did you mean "nodes"?
      vipd.yaml:9:1: no addresses
      """
    return status
  }()

  /// A Backup that has just started.
  static let nothingHeard: NodeStatus = {
    var status = fine
    status.uptime = .milliseconds(1_200)
    status.configuration.loaded = status.uptime
    status.virtualRouters[0].state = .backup
    status.virtualRouters[0].since = .milliseconds(1_190)
    status.virtualRouters[0].reason = "waiting for Active_Down_Interval to pass without an advertisement"
    status.virtualRouters[0].activeRouter = nil
    status.virtualRouters[0].addresses = [VirtualAddressStatus(address: "10.0.10.39/24", installed: false)]
    status.trackers = [
      TrackerStatus(
        name: "docker", kind: "process", up: true, weight: nil, since: .milliseconds(1_190), detail: "not yet known",
        pending: true)
    ]
    status.peers[1].lastHeard = nil
    return status
  }()
}

extension NodeStatus {
  /// This status with the summary that its vipd would make. A healthy holder has two ready standbys. Any other node
  /// still waits for the first reports of its peers.
  var summarized: NodeStatus {
    var local = LocalState(
      name: node, report: NodeReport(version: "", digest: "", health: health), uptime: uptime,
      file: ConfigurationStatus("", digest: "", loaded: .zero, rejected: configuration.rejected), nodeNames: [node],
      elections: [], peers: [])
    local.nodeNames += peers.map(\.node)
    local.peers = peers.compactMap { peer in IPAddress(peer.address).map { PeerState(name: peer.node, address: $0) } }
    for name in virtualRouters.map(\.name).uniqued { local.add(virtualRouters.filter { $0.name == name }) }
    var reports: [String: ClusterView.KnownReport] = [:]
    if health.isHealthy, virtualRouters.allSatisfy({ $0.state == .active }) {
      reports = local.addStandbys()
    } else {
      for index in local.peers.indices { local.peers[index].isReportAwaited = true }
    }
    var status = self
    status.summary = ClusterView(local, reports: reports, wallClock: .zero).summary
    return status
  }
}

extension LocalState {
  /// Makes all peers healthy standbys, and returns their reports.
  fileprivate mutating func addStandbys() -> [String: ClusterView.KnownReport] {
    var standby = report
    standby.health = NodeHealth(isHealthy: true)
    for index in standby.roles.indices { standby.roles[index].state = .backup }
    for index in elections.indices { elections[index].successor = peers.first?.name }
    var reports: [String: ClusterView.KnownReport] = [:]
    for index in peers.indices {
      peers[index].contact = .hellos
      reports[peers[index].name] = ClusterView.KnownReport(report: standby, age: .zero, unchanged: .zero)
    }
    return reports
  }

  fileprivate mutating func add(_ families: [VirtualRouterStatus]) {
    let first = families[0]
    let addresses = families.flatMap(\.addresses).compactMap { InterfaceAddress($0.address)?.ip }
    let missing = families.filter { $0.state == .active }.flatMap(\.addresses).last { !$0.installed }
    var election = ElectionState(
      name: first.name, vrid: VRID(rawValue: 12)!, addresses: addresses, interval: .zero, since: first.since,
      holders: families.compactMap(\.activeRouter?.node).uniqued, successor: first.successor)
    if let missing, let address = InterfaceAddress(missing.address) { election.missing = (address, missing.problem) }
    elections.append(election)
    report.roles.append(
      NodeReport.Role(
        name: first.name, state: first.state, effectivePriority: first.effectivePriority,
        activeNode: first.activeRouter?.node,
        fault: first.problem, impact: first.problem == nil ? .harmless : .outage, addresses: addresses,
        isInstalled: missing == nil,
        checks: .failing))
  }
}
