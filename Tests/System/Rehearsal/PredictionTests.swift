import Configuration
import Testing

@testable import Testbed
@testable import rehearse

@Suite("Networks of a cluster file")
struct RehearsalNetworkTests {
  @Test("Nodes get the prefix length of the virtual address in their network, and the client gets a free address")
  func oneNetwork() {
    let layout = ClusterConfiguration.swarm.testbedLayout
    #expect(layout.networks == ["eth0"])
    #expect(layout.nodes.map(\.name) == ["swarm1", "swarm2", "swarm3"])
    #expect(layout.nodes[0].interfaces == [.init("eth0", network: "eth0", addresses: ["10.0.10.31/24"])])
    #expect(layout.client.interfaces == [.init("eth0", network: "eth0", addresses: ["10.0.10.254/24"])])
    #expect(ClusterConfiguration.swarm.routesForClient.isEmpty)
  }

  @Test("A virtual address on another interface gets a network of its own")
  func twoInterfaces() {
    let layout = ClusterConfiguration.swarm(addresses: "{address: 203.0.113.9/28, interface: eth1}").testbedLayout
    #expect(layout.networks == ["eth0", "eth1"])
    #expect(layout.nodes[1].interfaces.map(\.addresses) == [["10.0.10.32/24"], []])
    #expect(layout.client.interfaces.map(\.addresses) == [["10.0.10.254/24"], ["203.0.113.14/28"]])
  }

  @Test("The layout has the file's interface name, both families, and a route to a /32 address")
  func families() {
    let cluster = ClusterConfiguration.swarm(
      nodes: (1...3).map { "[10.0.10.3\($0), \"fd10::3\($0)\"]" }, addresses: "192.0.2.1/32, \"fd10::39/64\"",
      router: "interface: ens160")
    let layout = cluster.testbedLayout
    #expect(layout.networks == ["ens160"])
    #expect(layout.nodes[2].interfaces[0].addresses == ["10.0.10.33/24", "fd10::33/64"])
    #expect(layout.client.interfaces[0].addresses == ["10.0.10.254/24", "fd10::ffff:ffff:ffff:fffe/64"])
    #expect(cluster.routesForClient.map(\.address.description) == ["192.0.2.1"])
  }

  @Test("Nodes of different subnets get the longest prefix that includes all of them")
  func farApart() {
    let layout = ClusterConfiguration.swarm(
      nodes: ["10.0.10.31", "10.0.10.32", "10.0.12.33"], addresses: "192.0.2.9/32"
    ).testbedLayout
    #expect(layout.nodes.map { $0.interfaces[0].addresses[0] } == ["10.0.10.31/21", "10.0.10.32/21", "10.0.12.33/21"])
  }
}

/// From a cluster file to networks, faults, and predictions, without a kernel.
@Suite("Predictions of a rehearsal")
struct PredictionTests {
  private func predict(_ fault: RehearsalFault, _ cluster: ClusterConfiguration) -> (
    fault: Prediction, repair: Prediction
  ) {
    let router = cluster.virtualRouters[0]
    var predicted = PredictedRouter(router, in: cluster)
    let interval = router.interval.duration
    let node = cluster.nodes[0].name
    return (
      predicted.predict(fault, on: node, isRepair: false, interval: interval),
      predicted.predict(fault, on: node, isRepair: true, interval: interval)
    )
  }

  private static let docker = TrackerName("docker")!
  private static let proxy = TrackerName("proxy")!
  private let service = RehearsalFault.stubKilled(.service(port: 443), trackers: [proxy])
  private let process = RehearsalFault.stubKilled(.process(name: "dockerd"), trackers: [docker])
  private let oneSecond = ClusterConfiguration.swarm(router: "interval: 1s")

  /// Skew_Time of priority 150 at 1 s, which is 106/256 s.
  private let skew = Duration.milliseconds(414)...(.milliseconds(416))

  @Test(
    "A client waits for the service until the address has moved, and for a dead host until its successor takes over")
  func outages() throws {
    #expect(predict(.node(.stop), oneSecond).fault.outage == .zero ... .zero)
    #expect(predict(.node(.stop), oneSecond).fault.movedWithin == .zero)
    let death = try #require(predict(.node(.hostCrash), oneSecond).fault.outage)
    #expect(skew.contains(death.lowerBound - .seconds(2)) && skew.contains(death.upperBound - .seconds(3)))
    #expect(predict(.node(.linkDown), oneSecond).fault.holder == "swarm2")
    let dead = try #require(predict(service, oneSecond).fault.outage)
    #expect(dead == .zero ... .seconds(1))
    #expect(predict(process, oneSecond).fault.outage == .zero ... .zero)
    #expect(predict(process, oneSecond).repair.holder == "swarm1")
  }

  @Test(
    "A failback waits longer after a `swarm` check, unless `preempt` names a time",
    arguments: [
      ("swarm: on", "interval: 1s", 30), ("process: dockerd", "interval: 1s", 10),
      ("swarm: on", "preempt: {after: 5s}", 5),
    ])
  func failback(check: String, setting: String, seconds: Int) throws {
    let cluster = ClusterConfiguration.swarm(docker: check, router: setting)
    var predicted = PredictedRouter(cluster.virtualRouters[0], in: cluster)
    _ = predicted.apply([.trackerFails(Self.docker)], on: cluster.nodes[0].name)
    let repair = predicted.apply([.trackerFails(Self.docker)], on: cluster.nodes[0].name, isRepair: true)
    #expect(try #require(repair.movedAfter).lowerBound - #require(repair.detection).lowerBound == .seconds(seconds))
  }

  @Test("The address stays if a weight is too small: then the client waits until the service is back")
  func tooSmall() {
    let small = ClusterConfiguration.swarm(docker: "process: dockerd, weight: -20", proxy: "tcp: 443, weight: -20")
    #expect(predict(process, small).fault.holder == "swarm1")
    #expect(predict(process, small).fault.outage == .zero ... .zero)
    #expect(predict(service, small).fault.holder == "swarm1" && predict(service, small).fault.outage == nil)
  }

  @Test("Without preemption an unhealthy holder is still replaced, and does not get the address back")
  func noPreemption() {
    let prediction = predict(process, .swarm(router: "preempt: false"))
    #expect(prediction.fault.holder == "swarm2" && prediction.repair.holder == "swarm2")
  }

  @Test("The simulation starts with the holder and the failed trackers that the rehearsal has found")
  func otherStart() throws {
    let cluster = ClusterConfiguration.swarm(router: "preempt: false")
    let router = cluster.virtualRouters[0]
    let second = cluster.nodes[1].name
    #expect(PredictedRouter(router, in: cluster, holder: second).holder == second)
    let failed: [NodeName: Set<TrackerName>] = [cluster.nodes[0].name: [Self.docker]]
    #expect(PredictedRouter(router, in: cluster, failed: failed).holder == second)
  }

  @Test("Faults follow from what the trackers check")
  func faults() {
    func faults(_ cluster: ClusterConfiguration) -> [RehearsalFault] { cluster.faults(of: cluster.virtualRouters[0]) }
    func port(_ cluster: ClusterConfiguration) -> UInt16 { cluster.servicePort(of: cluster.virtualRouters[0]) }
    #expect(faults(.swarm) == [service, process, .node(.stop), .node(.hostCrash), .node(.linkDown)])
    #expect(port(.swarm) == 443)
    let shell = ClusterConfiguration.swarm(
      docker: "script: [/usr/bin/systemctl, is-active, docker]",
      proxy: "script: \"/usr/bin/pgrep -x traefik\", shell: true")
    #expect(
      faults(shell) == [
        .stubKilled(.process(name: "traefik"), trackers: [Self.proxy]), .node(.stop), .node(.hostCrash),
        .node(.linkDown),
      ])
    #expect(port(.swarm(proxy: "script: \"curl -fsS http://127.0.0.1:8080/ping\", shell: true")) == 8080)
  }

  @Test("Differences from the prediction are reported")
  func complaints() {
    let prediction = predict(.node(.hostCrash), oneSecond).fault
    func complaints(after: [String], outage: Duration, moves: Int) -> [String] {
      RehearsalReport.Row.complaints(
        after: after, movedAfter: outage, outage: outage, moves: moves, beforeWas: "swarm1", prediction)
    }
    #expect(complaints(after: ["swarm2"], outage: .milliseconds(3500), moves: 1).isEmpty)
    #expect(complaints(after: ["swarm2"], outage: .milliseconds(3600), moves: 1).count == 1)
    #expect(complaints(after: ["swarm3"], outage: .seconds(3), moves: 2) == ["expected at swarm2", "moved 2 times"])
    #expect(complaints(after: [], outage: .seconds(3), moves: 0) == ["expected at swarm2"])
  }

  @Test(
    "Durations in messages are rounded, and have a fitting unit",
    arguments: [
      (Duration.milliseconds(48), "48 ms"), (.seconds(1), "1 s"), (.milliseconds(3124), "3.12 s"),
      (.microseconds(999_700), "1 s"), (.seconds(125), "2 min 5 s"), (.zero, "0 ms"), (.milliseconds(1005), "1.01 s"),
    ])
  func durations(_ duration: Duration, _ text: String) { #expect(duration.inWords == text) }
}
