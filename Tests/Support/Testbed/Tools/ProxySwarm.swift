/// A real Docker Swarm in which each node is a manager, and runs HAProxy as the global service `proxy`. It responds
/// with the node's name.
public final class ProxySwarm {
  private var engines: [String: DockerEngine] = [:]

  public subscript(_ node: String) -> DockerEngine { engines[node]! }

  /// The Swarm uses the second interface of each node.
  public init(on nodes: [TestbedNode]) async throws {
    for node in nodes {
      engines[node.name] = try await DockerEngine.start(on: node)
      try self[node.name].load(Self.makeImage(on: node), as: "image")
    }
    let addresses = nodes.map { String($0.layout.interfaces[1].addresses[0].prefix { $0 != "/" }) }
    let first = self[nodes[0].name]
    let token = try first.beginSwarm(at: addresses[0])
    for (node, address) in zip(nodes, addresses).dropFirst() {
      try self[node.name].joinSwarm(of: addresses[0], token: token, at: address)
    }
    try first.makeOverlay("inside")
    try first.makeService("web", image: "image", ["/bin/sh", "/web.sh"], network: "inside")
    try first.makeService("proxy", image: "image", ["/haproxy", "-f", "/proxy.cfg"], network: "inside", port: 80)
  }

  /// Starts dockerd again after it has ended.
  public func restart(_ name: String) async throws {
    try await self[name].process.wait()
    engines[name] = try await DockerEngine.start(on: self[name].node)
  }

  /// Makes an image with HAProxy, its libraries, and busybox.
  private static func makeImage(on node: TestbedNode) throws -> String {
    try node.write(proxyConfiguration, toRun: "image/proxy.cfg")
    try node.write(
      "/bin/busybox mkdir /www; echo \"web on $NODE\" >/www/behind\nexec /bin/busybox httpd -f -p 8080 -h /www\n",
      toRun: "image/web.sh")
    let script = """
      set -e
      cd /run/image
      mkdir -p bin tmp etc
      echo root:x:0:0::/:/bin/sh >etc/passwd
      cp "$(command -v busybox)" bin/busybox
      ln -s busybox bin/sh
      haproxy=$(command -v haproxy)
      cp "$haproxy" haproxy
      ldd "$haproxy" | grep -o '/[^ ]*' | xargs cp -L --parents -t .
      tar -cf /run/image.tar .
      """
    let result = try node.run("sh", ["-c", script])
    guard result.status.isSuccess else { throw TestbedError("cannot make an image", cause: result.output) }
    return "/run/image.tar"
  }

  /// `/ready` succeeds while the service behind the proxy works.
  private static let proxyConfiguration = """
    defaults
      mode http
      timeout connect 1s
      timeout check 4s
      timeout client 5s
      timeout server 5s
    resolvers engine
      nameserver dns 127.0.0.11:53
      hold valid 1s
    frontend public
      bind :80
      monitor-uri /ready
      monitor fail if { nbsrv(web) eq 0 }
      http-request return status 200 content-type text/plain string "${NODE}" if { path / }
      default_backend web
    backend web
      server-template web 3 tasks.web:8080 check inter 500ms resolvers engine init-addr none

    """
}

extension TestbedLayout {
  /// Nodes with a separate network for the Swarm's managers, on eth1.
  public static func lanAndSwarmNetwork(nodes: Int = 3) -> TestbedLayout {
    var layout = TestbedLayout.lan(nodes: nodes)
    for index in layout.nodes.indices {
      layout.nodes[index].interfaces.append(.init("eth1", network: "swarm", addresses: ["192.0.2.\(index + 1)/24"]))
    }
    return layout
  }
}
