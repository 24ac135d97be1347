// A web proxy's interval on a host that is as busy as it can be: counts takeovers from a healthy holder.

import Testbed

struct Endurance: Sendable, Codable {
  /// Whether vipd has real-time scheduling. The README's Swarm command does not grant it.
  var isRealTime: Bool
  var seconds: Int
  /// Transitions on all three nodes after the first election.
  var transitions: Int
  /// The longest stall of this machine, which no program can prevent, in milliseconds.
  var longestStandstill: Double

  /// /var/tmp is on a disk, unlike /tmp on some hosts. The file has no name, so nothing stays behind.
  private static let writes = """
    file=$(mktemp -p /var/tmp); exec 3>"$file"; rm "$file"
    while :; do dd if=/dev/zero of=/proc/self/fd/3 bs=1M count=512 conv=fsync status=none; done
    """
  /// What Docker does for each container.
  private static let networkChanges = """
    while sleep 0.2; do
      ip link add c0 up type veth peer name c1; ip link set c1 up; ip address add 172.31.0.1/24 dev c0; sleep 0.2; ip link del c0
    done
    """

  /// Two clusters, one with real-time scheduling and one without, share the machine and the load.
  static func measure(for duration: Duration) async throws -> [Endurance] {
    let setups = [true, false].map { Contender.Setup(interval: 300, isRealTime: $0) }
    var clusters: [BenchmarkCluster] = []
    defer { for cluster in clusters { cluster.testbed.close() } }
    for setup in setups { clusters.append(try await BenchmarkCluster(.vipd, setup)) }
    let before = try clusters.map { try $0.transitions(of: .vipd) }
    try clusters[0].testbed.client.startHogs(memory: "500M")
    var load = [try clusters[0].testbed.client.spawn("sh", ["-ec", writes])]
    for node in clusters.flatMap(\.testbed.nodes) { load.append(try node.spawn("sh", ["-ec", networkChanges])) }
    let watch = try StallDetector(longerThan: .milliseconds(30))
    try await Task.sleep(for: duration)
    let longest = watch.stop().longest
    if let failed = load.first(where: { !$0.isRunning || !$0.log.isEmpty }) {
      throw TestbedError("load", cause: failed.log)
    }
    return try zip(clusters, before).map { cluster, before in
      Endurance(
        isRealTime: !cluster.daemons.values.contains { $0.log.contains("no real-time scheduling") },
        seconds: Int(duration.components.seconds), transitions: try cluster.transitions(of: .vipd) - before,
        longestStandstill: longest / .milliseconds(1))
    }
  }
}
