import HostTools
import NetworkTypes
import Status
import TestTraits
import Testbed
import Testing
import TextOutput

@testable import ClusterSupport

/// The recipe "Databases" of HealthChecks.md on real Patroni, etcd, and PostgreSQL.
@Suite("Patroni", .secondTier, .runsClusters, .printsDaemonLogs)
struct PatroniTests {
  @Test("With Patroni, a switchover, a partition, and a death lose no acknowledged write")
  func patroni() async throws {
    let hosts = TestbedLayout(
      nodes: (1...3).map { .init("db\($0)", [.init(addresses: ["192.168.20.3\($0)/24"])]) },
      client: .init("client", [.init(addresses: ["192.168.20.250/24"])]))
    try await Cluster.with(
      text: DocumentationPage.block(of: "HealthChecks.md", with: "cluster: db"), on: hosts, services: false
    ) { cluster in
      let database = try await Patroni(in: cluster)
      let watch = try HolderWatch(cluster.testbed)
      var (primary, standby) = try await database.roles()
      try database.switchOver(from: primary, to: standby)
      let first = primary
      (primary, _) = try await database.roles(after: primary)
      try await database.expectAddressGone(from: first, watch)

      try cluster.testbed.partition(cluster[primary])
      try await database.expectAddressGone(from: primary, watch)
      let next = try await database.roles(after: primary).primary
      try cluster.testbed.heal(cluster[primary])

      try cluster.testbed.killHost(cluster[next])
      try await database.waitForWrites(besides: next)
      try database.expectAllWrites()
    }
  }
}

/// Three databases, etcd on the client's host, and a client that writes to the virtual address.
private struct Patroni {
  static let address = "192.168.20.40"
  let cluster: Cluster
  private let writer: NodeProcess
  private var servers: [String: NodeProcess] = [:]

  /// Prints a line for each acknowledged write.
  private static let client = """
    import itertools, psycopg2, time
    for number in itertools.count(1):
        time.sleep(0.1)
        try:
            link = psycopg2.connect("host=\(address) user=postgres connect_timeout=2 tcp_user_timeout=2000 keepalives_idle=1 keepalives_interval=1")
            with link, link.cursor() as cursor:
                cursor.execute("select current_setting('vipd.node')")
                node = cursor.fetchone()[0]
                cursor.execute("create table if not exists writes (number int); insert into writes values (%s)", [number])
            link.close()
            print("acknowledged", number, node, flush=True)
        except psycopg2.Error:
            pass
    """

  init(in cluster: Cluster) async throws {
    self.cluster = cluster
    let client = cluster.testbed.client
    let url = "http://192.168.20.250:2379"
    try client.spawn(
      "etcd", ["--data-dir", "/run/etcd", "--enable-v2", "--listen-client-urls", url, "--advertise-client-urls", url])
    let programs = try client.shell("ls -d /usr/lib/postgresql/*/bin | tail -n 1").dropLast()
    for (number, node) in zip(1..., cluster.testbed.nodes) {
      try node.write(
        Self.configuration(of: node.name, at: "192.168.20.3\(number)", programs: programs), toRun: "patroni.yml")
      try node.perform("install -d -m 700 -o postgres /run/db")
      servers[node.name] = try node.spawn(
        "setpriv",
        [
          "--reuid", "postgres", "--regid", "postgres", "--init-groups", "env", "-C", "/run/db", "HOME=/run/db",
          "TZ=UTC",
          "patroni", "/run/patroni.yml",
        ])
    }
    writer = try client.spawn("/usr/bin/python3", ["-c", Self.client])
  }

  private static func configuration(of node: String, at address: String, programs: Substring) -> String {
    """
    scope: db
    name: \(node)
    restapi: {listen: "0.0.0.0:8008", connect_address: "\(address):8008"}
    etcd: {host: "192.168.20.250:2379"}
    bootstrap:
      dcs: {ttl: 20, loop_wait: 1, retry_timeout: 6, synchronous_mode: true}
      initdb: [no-sync, {wal-segsize: "1"}, {locale: C}]
    postgresql:
      listen: "0.0.0.0:5432"
      connect_address: "\(address):5432"
      data_dir: /run/db/data
      bin_dir: \(programs)
      pgpass: /run/db/pgpass
      authentication: {superuser: {username: postgres}, replication: {username: replicator, password: x}}
      basebackup: {checkpoint: fast}
      pg_hba: ["local all all trust", "host all all all trust", "host replication all all trust"]
      parameters: {vipd.node: \(node), unix_socket_directories: /run/db, fsync: "off", shared_buffers: 8MB, dynamic_shared_memory_type: mmap}

    """
  }

  private var acknowledged: [(number: Substring, node: Substring)] {
    writer.log.matches(of: /acknowledged (\d+) (\w+)\n/).map { ($0.1, $0.2) }
  }

  /// Waits until another node than this one has acknowledged five more writes, and returns it.
  @discardableResult
  func waitForWrites(besides old: String?) async throws -> String {
    let before = acknowledged.count
    try await cluster.wait(within: .seconds(180), until: "a new primary acknowledges writes") {
      acknowledged.dropFirst(before).count { String($0.node) != old } >= 5
    }
    return String(try #require(acknowledged.last).node)
  }

  /// Waits until there is a primary that writes, and a synchronous standby.
  func roles(after old: String? = nil) async throws -> (primary: String, standby: String) {
    let primary = try await waitForWrites(besides: old)
    var standby: String?
    try await cluster.wait(within: .seconds(120), until: "\(primary) has a synchronous standby") {
      let members = try cluster[primary].shell("curl --silent http://127.0.0.1:8008/cluster")
      standby = members.firstMatch(of: /"name": "(\w+)", "role": "sync_standby"/).map { String($0.1) }
      // After a switchover, the old primary must be a replica again.
      return standby != nil && standby != primary
        && (old != nil && members.matches(of: /"name"/).count == 2 || members.matches(of: /"lag": \d/).count == 2)
    }
    return (primary, try #require(standby))
  }

  func switchOver(from primary: String, to standby: String) throws {
    let request = #"{"leader": "\#(primary)", "candidate": "\#(standby)"}"#
    try cluster[primary].require(
      "curl", ["--silent", "--show-error", "--data", request, "http://127.0.0.1:8008/switchover"])
  }

  /// Waits until a demoted primary has removed the address, and prints for how long it had it as a replica.
  func expectAddressGone(from node: String, _ watch: HolderWatch) async throws {
    func holding() -> HolderWatch.Holding? { watch.holdings(of: Self.address).last { $0.node == node } }
    func wallClock(_ instant: Instant) -> Duration { Duration.wallClock - (Instant.now() - instant) }
    try await cluster.wait(until: "\(node) has removed the address") { holding()?.to != nil }
    let (from, to) = (wallClock(try #require(holding()?.from)), wallClock(try #require(holding()?.to)))
    func timeSince(_ line: String) throws -> Duration {
      try #require(servers[node]).log.matches(of: /(\S+) (\S+) UTC (.*)/).filter { $0.3.contains(line) }
        .compactMap { Duration(timestamp: "\($0.1)T\($0.2)Z") }.first { from < $0 && $0 < to }.map { to - $0 } ?? .zero
    }
    let (stopping, replica) = (try timeSince("shutdown request"), try timeSince("entering standby mode"))
    print(
      "Patroni: \(node) had the address for \(stopping.inWords) after its shutdown began, and \(replica.inWords) as a replica"
    )
    #expect(replica < .seconds(5))
  }

  func expectAllWrites() throws {
    let expected = Set(acknowledged.map(\.number))
    let stored = try cluster.testbed.client.shell(
      "psql -h \(Self.address) -U postgres -Atc 'select number from writes'")
    #expect(expected.subtracting(stored.split(separator: "\n")) == [])
    print("Patroni: \(expected.count) writes acknowledged")
  }
}
