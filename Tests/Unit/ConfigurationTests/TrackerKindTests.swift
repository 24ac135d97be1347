import NetworkTypes
import Testing

@testable import Configuration

/// Each kind of tracker in every form that the file allows: parsed, described, and written back. Invalid forms are
/// rejected.
@Suite("Tracker kinds in the file")
struct TrackerKindTests {
  private typealias Kind = ClusterConfiguration.TrackerKind

  private func kind(_ lines: String...) throws -> ClusterConfiguration.Tracker {
    let outcome = ClusterFile.parse(text: withTracker(lines), fileName: "f")
    let configuration = try #require(outcome.configuration, "\(outcome.diagnostics.map { $0.rendered() })")
    let again = ClusterFile.parse(text: configuration.fileText, fileName: "again")
    #expect(again.configuration == configuration, "\(configuration.fileText)")
    return try #require(configuration.trackers.first)
  }

  @Test("process: by name or by command line")
  func process() throws {
    #expect(try kind("process: dockerd").kind == .process(.init(name: "dockerd")))
    #expect(
      try kind("process: {command_line: java -jar proxy.jar, count: 2}").kind
        == .process(.init(.commandLine("java -jar proxy.jar"), minimumCount: 2)))
  }

  @Test("http: a URL, or all settings")
  func http() throws {
    let service = HostAndPort(host: "127.0.0.1", port: 8080)
    #expect(
      try kind("http: http://127.0.0.1:8080/ping?x=1").kind == .http(.init(service, target: "/ping?x=1")))
    #expect(
      try kind("http: 'https://[::1]'").kind
        == .http(.init(HostAndPort(host: "::1", port: 443), isSecure: true)))
    var all = ClusterConfiguration.HTTPCheck(service, isSecure: true, target: "/")
    all.socket = "/run/proxy.sock"
    all.method = "POST"
    all.host = "www.example.com"
    all.verifies = false
    all.statuses = [200...204, 301...301]
    all.body = "all: well"
    #expect(
      try kind(
        "http: {url: 'https://127.0.0.1:8080', socket: /run/proxy.sock, method: POST, host: www.example.com,",
        "  verify: false, status: [200-204, 301], body: 'all: well'}"
      ).kind == .http(all))
  }

  @Test("tcp: takes a port, or a host and a port")
  func plain() throws {
    #expect(try kind("tcp: 443").kind == .tcp(.init(host: "127.0.0.1", port: 443)))
    #expect(try kind("tcp: '[fd00::1]:53'").kind == .tcp(.init(host: "fd00::1", port: 53)))
    #expect(try kind("tcp: db.example:5432").kind == .tcp(.init(host: "db.example", port: 5432)))
  }

  @Test("unit: takes the name of a unit")
  func unitTracker() throws {
    #expect(try kind("unit: docker.service").kind == .unit("docker.service"))
  }

  @Test("file: takes a path, or a mapping")
  func fileTracker() throws {
    #expect(try kind("file: /run/in-service").kind == .file(.init(path: "/run/in-service")))
    #expect(
      try kind("file: {path: /run/load, holds: weight}").kind == .file(.init(path: "/run/load", holdsWeight: true)))
  }

  @Test("interface: takes the name of an interface")
  func interfaceTracker() throws {
    #expect(try kind("interface: eth1").kind == .interface("eth1"))
  }

  @Test("docker: takes `on`, a socket, or a mapping")
  func engine() throws {
    #expect(try kind("docker: on").kind == .docker(.init()))
    #expect(try kind("docker: /run/user/1000/docker.sock").kind == .docker(.init(socket: "/run/user/1000/docker.sock")))
    #expect(try kind("docker: {service: proxy}").kind == .docker(.init(workload: .service("proxy"))))
    #expect(try kind("docker: {container: web-proxy-1}").kind == .docker(.init(workload: .container("web-proxy-1"))))
  }

  @Test("swarm: takes `on` or a mapping, with a default interval of 5 s")
  func swarmTracker() throws {
    let swarm = try kind("swarm: on")
    #expect(swarm.kind == .swarm(.init()))
    #expect(swarm.interval == .seconds(5))
    #expect(try kind("swarm: {grace_period: 1m}").kind == .swarm(.init(gracePeriod: .seconds(60))))
    #expect(try kind("swarm: on", "interval: 2s").interval == .seconds(2))
  }

  @Test(
    "Invalid settings of a tracker are reported with their position",
    arguments: [
      Case(withTracker("http:"), "7:5: error: 'http' has no value"),
      Case(
        withTracker("http: 127.0.0.1:80"),
        "7:11: error: 'http' must be a URL that starts with http:// or https://, not '127.0.0.1:80'"),
      Case(
        withTracker("http: http://"),
        "7:11: error: 'http' must be a URL with a valid host name or address, not 'http://'"),
      Case(
        withTracker("http: http://a:b/"),
        "7:11: error: 'http' must be a URL with a port from 1 to 65535, not 'http://a:b/'"),
      Case(
        withTracker("http: http://u@a/"),
        "7:11: error: 'http' must be a URL without a user, not 'http://u@a/'"),
      Case(
        withTracker("http: 'http://a/b c'"),
        "7:11: error: 'http' must be a URL in ASCII, without spaces, not 'http://a/b c'"),
      Case(withTracker("http: {socket: /run/x}"), "7:11: error: missing key 'url'"),
      Case(
        withTracker("http: {url: http://a, method: get}"),
        "7:35: error: 'method' must be an HTTP method in capital letters, not 'get'"),
      Case(
        withTracker("http: {url: http://a, status: 99}"),
        "7:35: error: 'status' must be an HTTP status, or a range as in 200-299, not '99'"),
      Case(
        withTracker("http: {url: http://a, status: [300-200]}"),
        "7:36: error: 'status' must be an HTTP status, or a range as in 200-299, not '300-200'"),
      Case(withTracker("http: {url: http://a, host: 'a b'}"), "7:33: error: 'host' must be a host name, not 'a b'"),
      Case(
        withTracker("http: {url: http://a, verify: false}"), "7:27: warning: 'verify' has no effect without https"),
      Case(withTracker("http: {url: http://a, timeouts: 1s}"), "7:27: error: unknown key 'timeouts'"),
      Case(withTracker("tcp: 0"), "7:10: error: 'tcp' must be a host and a port, not '0'"),
      Case(withTracker("tcp: example.com"), "7:10: error: 'tcp' must be a host and a port, not 'example.com'"),
      Case(withTracker("tcp: a:65536"), "7:10: error: 'tcp' must be a host and a port, not 'a:65536'"),
      Case(
        withTracker("unit: docker.servce"),
        "7:11: error: 'unit' must be the name of a systemd unit that has processes, not 'docker.servce'"),
      Case(
        withTracker("unit: a/b.service"),
        "7:11: error: 'unit' must be the name of a systemd unit that has processes, not 'a/b.service'"),
      Case(withTracker("file: run/x"), "7:11: error: 'file' must be an absolute path, not 'run/x'"),
      Case(
        withTracker("file: {path: /run/x, holds: number}"), "7:33: error: 'holds' must be 'weight', not 'number'"),
      Case(
        withTracker("docker: maybe"),
        "7:13: error: 'docker' must be 'on' or the path of Docker's socket, not 'maybe'"),
      Case(
        withTracker("docker: {service: a, container: b}"), "7:26: error: 'container' cannot be combined with 'service'"),
      Case(
        withTracker("docker: {container: 'a|b'}"),
        "7:25: error: 'container' must be a container's name, as shown by docker ps, not 'a|b'"),
      Case(
        withTracker("docker: {service: 'a b'}"),
        "7:23: error: 'service' must be up to 64 letters, digits, '.', '_', and '-', not 'a b'"),
      Case(
        withTracker("swarm: {grace_period: soon}"),
        "7:27: error: 'grace_period' must be a duration from 0s to 1h, not 'soon'"),
      Case(
        withTracker("process: {name: a, command_line: b}"),
        "7:24: error: 'command_line' cannot be combined with 'name'"),
      Case(withTracker("tcp: 80", "shell: true"), "8:5: error: 'shell' is only for 'script'"),
    ])
  func refusals(_ example: Case) {
    #expect(diagnostics(of: example.text) == example.expected)
  }

  @Test(
    "Only a weight file with a positive weight gets a warning about unhealthy nodes",
    arguments: [
      (", holds: weight", ", weight: 2", true), (", holds: weight", ", weight: -20", false),
      (", holds: weight", ", weight: 0", false), (", holds: weight", "", false), ("", ", weight: 2", false),
    ])
  func positiveWeightFile(holds: String, weight: String, warns: Bool) throws {
    let text = clusterFile(trackers: "trackers:\n  docker: {file: {path: /missing\(holds)}\(weight)}")
    #expect(try configuration(text).trackers.count == 1)
    #expect(diagnostics(of: text).contains { $0.contains(/^6:.*warning: .*its number is below 2/) } == warns)
  }
}
