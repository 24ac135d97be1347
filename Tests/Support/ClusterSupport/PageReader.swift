import FoundationEssentials
import Repository
import Testbed
import Testing
import TextOutput

/// A reader of the documentation: has the hosts that a page expects, and types its commands.
///
/// The hosts belong to a test bed, so some commands are stubs: `systemctl` starts the real daemons, `apt-get` installs
/// nothing, and `scp` copies through a shared directory. The tests in Tests/Integration/Packages use the real ones.
struct PageReader {
  /// What runs on the hosts before the reader begins.
  enum Environment: String {
    case vipd, keepalived, nginx, swarm, compose
    /// vipd, with the README's cluster file.
    case example
    /// A Swarm with the images of traefik-stack.yaml, and neither vipd nor keepalived.
    case managers
    /// vipd, with the conversion of the example keepalived.conf, beside stubs for dockerd and Traefik.
    case migrated

    var layout: TestbedLayout {
      let (prefix, count, base) =
        switch self {
        case .vipd, .example, .managers, .migrated, .swarm: ("swarm", 3, 30)
        case .keepalived: ("lb", 3, 30)
        case .compose: ("dns", 2, 30)
        case .nginx: ("web", 2, 10)
        }
      let nodes = (1...count).map { number in
        TestbedLayout.HostLayout("\(prefix)\(number)", [.init(addresses: ["192.168.20.\(base + number)/24"])])
      }
      let client = [.example, .managers].contains(self) ? "monitor" : "laptop"
      return TestbedLayout(
        nodes: nodes, client: TestbedLayout.HostLayout(client, [.init(addresses: ["192.168.20.250/24"])]))
    }
  }

  private let testbed: Testbed
  private let environment: Environment
  /// Where vipd and vipctl are.
  private let directory: String

  init(_ testbed: Testbed, _ environment: Environment) throws {
    self.testbed = testbed
    self.environment = environment
    directory = try Programs.directory()
  }

  /// The path of the real Traefik, which `Tests/run integration` finds or installs.
  static func traefik() throws -> String { try #require(ProcessInfo.processInfo.environment["VIPD_TRAEFIK"]) }

  private var doctor: DoctorTestbed { DoctorTestbed(testbed: testbed) }

  // MARK: Commands

  func type(_ command: DocumentationPage.Command, of page: DocumentationPage) async throws {
    for host in command.host == "each" ? testbed.nodes.map(\.name) : [command.host] {
      let place = "\(page.name):\(command.line): \(host): \(command.text)"
      var last: CommandResult?
      func isAnswered() throws -> Bool {
        let result = try command.text == "vipctl edit" ? edit(as: page, on: host) : run(command.text, on: host)
        last = result
        // The doctor's exit status depends on what it finds.
        return command.isAnswered(by: result.output) && (result.status.isSuccess || command.text == "vipctl doctor")
      }
      if command.isRepeatable {
        // The answer may depend on containers that Docker is still starting.
        let patience = [.swarm, .managers, .compose].contains(environment) ? DockerEngine.patience : .seconds(90)
        try await eventually(within: patience, "\(place) prints what the page says, not:\n\(last?.output ?? "")") {
          try isAnswered()
        }
      } else if try !isAnswered() {
        throw TestbedError(place, cause: "prints \(last.map { "\($0.output)\n(\($0.status))" } ?? "nothing")")
      }
      if command.text.hasPrefix("scp ") || command.text.contains("; do scp ") { try deliverCopies(from: host) }
    }
  }

  /// Each command has its own shell, so the aliases are saved in between. The pages show a terminal of 80 columns.
  private func run(_ line: String, on host: String) throws -> CommandResult {
    let script = """
      mkdir -p /run/work; cd /run/work; PATH=/run/bin:\(directory.shellWord):$PATH; \(line.contains(" | ") ? "" : "export COLUMNS=80")
      shopt -s expand_aliases; trap 'alias >/run/aliases' EXIT; [ ! -e /run/aliases ] || . /run/aliases
      \(line)
      """
    return try testbed[host].run("bash", ["-c", script])
  }

  /// Runs `vipctl edit` at a terminal, makes the file look like the page's, and accepts the plan.
  private func edit(as page: DocumentationPage, on host: String) throws -> CommandResult {
    try testbed[host].write(DocumentationPage.block(of: page.name, with: "verify: {"), toRun: "edited.yaml")
    let answer = "for try in $(seq 600); do grep -qs 'Apply it' screen && break; sleep 0.1; done; echo y"
    let terminal = "VISUAL='cp /run/edited.yaml' script --quiet --flush --return --command 'vipctl edit' screen"
    return try run("{ \(answer); } | \(terminal)", on: host)
  }

  @discardableResult
  func require(_ line: String, on host: String) throws -> String {
    let result = try run(line, on: host)
    try #require(result.status.isSuccess, "\(host): \(line): \(result.output)")
    return result.output
  }

  /// Repeats a command until its output has this text. The command may fail meanwhile.
  func wait(for command: String, on host: String, toSay text: String) async throws {
    var output = ""
    try await eventually(within: .seconds(30), "\(command) says \(text), not \(output)") {
      output = try require("\(command) | cat", on: host)
      return output.contains(text)
    }
  }

  /// The stub for `scp` only notes what to copy.
  private func deliverCopies(from host: String) throws {
    for line in try require("cat /run/copies; rm /run/copies", on: host).split(separator: "\n") {
      let ends = line.split(separator: " ").map { end in
        let parts = end.split(separator: ":").map(String.init)
        return parts.count == 2 ? (host: parts[0], path: parts[1]) : (host: host, path: parts[0])
      }
      let archive = try require(
        "rm -rf /run/copy; cp -r \(ends[0].path) /run/copy; tar -C /run -c copy | base64 -w 0", on: ends[0].host)
      try require(
        "rm -rf /run/copy; echo \(archive) | base64 -d | tar -C /run -x; cp -r /run/copy \(ends[1].path)",
        on: ends[1].host)
    }
  }

  // MARK: Environments

  func prepare() async throws {
    for node in testbed.nodes {
      try doctor.makeConfigurationPrivate(on: node.name)
      // A tutorial must tell its reader to make the key.
      if ![.vipd, .example, .migrated].contains(environment) { try node.removeKey() }
      if [.nginx, .keepalived, .managers, .migrated].contains(environment) { try node.addAccounts() }
      try doctor.standIn("systemctl", on: node.name, Self.serviceManager)
      try doctor.standIn("apt-get", on: node.name, Self.packageManager)
      try doctor.standIn("scp", on: node.name, #"[ "$1" != -r ] || shift; echo "$1 $2" >>/run/copies"#)
      try doctor.standIn("ssh", on: node.name, #"exec /run/remote-shell/ssh "$@""#)
      try await node.startRemoteShell()
      try doctor.standIn("hostname", on: node.name, "echo \(node.name)")
    }
    switch environment {
    case .vipd: try await prepareDaemons(file: Self.smallFile, port: 443)
    case .example:
      for node in testbed.nodes { try await node.startStubsOfSwarmExample() }
      try await prepareDaemons(file: DocumentationPage.readmeFile(), port: 80)
    case .managers: try await prepareManagers()
    case .migrated: try await prepareMigration()
    case .keepalived: try await prepareKeepalived()
    case .nginx: try await prepareNginx()
    case .swarm: try await prepareSwarm()
    case .compose: try await prepareCompose()
    }
  }

  /// What the package's scripts do.
  private static let packageManager = """
    case $1 in
      install)
        mount -t tmpfs tmpfs /usr/share/doc
        mkdir -p /etc/vipd /usr/share/doc/vipd
        cp -r \(Repository.root.shellWord)/Packaging/examples /usr/share/doc/vipd
        sysctl -qp \(Repository.root.shellWord)/Packaging/files/sysctl.conf ;;
      purge) systemctl stop vipd 2>/dev/null; rm -r /etc/vipd ;;
    esac
    """

  /// A stub for systemctl that starts and stops the daemons on the pages.
  private static let serviceManager = """
    verb=$1 unit=$2
    case "$1 $2" in "enable --now") verb=start unit=$3 ;; "disable --now") verb=stop unit=$3 ;; esac
    set -- $verb $unit
    case $2 in
      vipd) daemon="vipd --config /etc/vipd/vipd.yaml --control /run/vipd/vipd.sock" ready="test -S /run/vipd/vipd.sock" ;;
      keepalived) daemon="keepalived -n -l -D -f /etc/keepalived/keepalived.conf -p /run/keepalived.pid -r /run/keepalived_vrrp.pid" ready=true ;;
      nginx) daemon="nginx -e stderr -c /run/nginx.conf" ready="curl --silent 127.0.0.1" ;;
      app) daemon="stub http --port 3000 --name $(hostname)" ready="curl --silent 127.0.0.1:3000" ;;
      docker) daemon=$(cat /run/docker.command) ready=true ;;
      *) exit 1 ;;
    esac
    lives() { [ -e /proc/$1 ] && ! grep -qs '^State:.Z' /proc/$1/status; }
    case $1 in
      start)
        mkdir -p /run/vipd
        setsid $daemon >>/run/$2.log 2>&1 </dev/null &
        echo $! >/run/$2.main
        for try in $(seq 250); do $ready >/dev/null 2>&1 && exit 0; sleep 0.1; done
        cat /run/$2.log
        exit 1 ;;
      reload) vipctl reload ;;
      restart)
        # As with the package's unit, vipd keeps its addresses during a restart.
        [ $2 != vipd ] || export STOP_SIGNAL=USR2
        systemctl stop $2 && systemctl start $2 ;;
      stop)
        kill -${STOP_SIGNAL:-TERM} $(cat /run/$2.main)
        while lives $(cat /run/$2.main); do sleep 0.05; done ;;
    esac
    """

  private static let smallFile = """
    cluster: swarm-prod
    nodes:
      - {name: swarm1, address: 192.168.20.31}
      - {name: swarm2, address: 192.168.20.32}
      - {name: swarm3, address: 192.168.20.33}
    virtual_routers:
      - {name: ingress, vrid: 12, addresses: [192.168.20.39/24], track: [proxy]}
    trackers:
      proxy: {tcp: 443}

    """

  /// A healthy cluster with vipd and a web server on each node.
  private func prepareDaemons(file: String, port: UInt16) async throws {
    for node in testbed.nodes {
      try await node.startHTTPService(port: port)
      try require("apt-get install vipd", on: node.name)
      try node.require("sh", ["-c", "mkdir -p /etc/vipd && cat >/etc/vipd/vipd.yaml"], input: file)
      try require("systemctl start vipd", on: node.name)
    }
    try await eventually(within: .seconds(30), "swarm1 holds the address") {
      testbed.holders(of: "192.168.20.39").map(\.name) == ["swarm1"]
    }
  }

  /// The state after the migration's step 6.
  private func prepareMigration() async throws {
    for node in testbed.nodes {
      try await node.startStubsOfSwarmExample()
      for name in ["dockerd", "traefik"] { try startProcess(named: name, on: node) }
    }
    let example = "\(Repository.root)/Packaging/examples/keepalived.conf".shellWord
    let files = testbed.nodes.map { "\($0.name)=\(example)" }.joined(separator: " ")
    let findings = try require("vipctl convert \(files) --cluster swarm-prod --output vipd.yaml", on: "swarm1")
    #expect(findings.contains(#""For a Swarm" in /usr/share/doc/vipd/tutorials/FromKeepalived.md"#))
    try await prepareDaemons(file: require("sed '/version: 2/d' vipd.yaml", on: "swarm1"), port: 80)
  }

  /// Starts a process that `pgrep` accepts as this program.
  private func startProcess(named name: String, on node: TestbedNode) throws {
    try node.require("sh", ["-c", "mkdir -p /run/bin && cp /usr/bin/perl /run/bin/\(name)"])
    try node.spawn("/run/bin/\(name)", ["-e", "sleep"])
  }

  private func prepareKeepalived() async throws {
    for (index, node) in testbed.nodes.enumerated() {
      let text = """
        vrrp_script chk_proxy {
          script "/usr/bin/pgrep haproxy"
          interval 2
          weight -10
        }

        vrrp_instance VI_1 {
          state \(index == 0 ? "MASTER" : "BACKUP")
          interface eth0
          virtual_router_id 51
          priority \(150 - 10 * index)
          advert_int 1
          authentication {
            auth_type PASS
            auth_pass s3cret99
          }
          track_script {
            chk_proxy
          }
          virtual_ipaddress {
            192.168.20.39/24
          }
        }

        """
      try node.require("sh", ["-c", "mkdir -p /etc/keepalived && cat >/etc/keepalived/keepalived.conf"], input: text)
      try startProcess(named: "haproxy", on: node)
      try require("systemctl start keepalived", on: node.name)
    }
    try await eventually(within: .seconds(30), "keepalived on the first host holds the address") {
      testbed.holders(of: "192.168.20.39").map(\.name) == [testbed.nodes[0].name]
    }
  }

  private func prepareNginx() async throws {
    // The reader's laptop stands in for the gateway too.
    try testbed.client.perform("ip address add 192.168.20.1/24 dev eth0")
    try await testbed.client.startHTTPService()
    try doctor.makeConfigurationPrivate(on: testbed.client.name)
    try NginxSites.install(on: testbed)
    for node in testbed.nodes { try require("systemctl start app && systemctl start nginx", on: node.name) }
  }

  /// Makes a node a manager whose dockerd the stub for systemctl controls.
  private func add(_ node: TestbedNode, to swarm: SwarmHosts) async throws {
    try await swarm.join(node.name, hasImage: environment == .swarm, servesHTTP: false)
    try node.write(DockerEngine.command(on: node).joined(separator: " "), toRun: "docker.command")
    try node.perform("cp /run/docker.pid /run/docker.main")
  }

  /// Three managers with the real Traefik. In place of whoami, busybox responds with the container's name,
  /// and on /cgi-bin/stream with a line a second.
  private func prepareManagers() async throws {
    let traefik = try Self.traefik()
    let images = #"""
      set -e; mkdir -p /run/traefik/bin /run/whoami/www/cgi-bin
      cd /run/traefik; cp '\#(traefik)' bin/traefik
      # Some builds need the dynamic loader, although ldd calls them static.
      ldd /bin/true | grep -o '/[^ ]*' | xargs cp -L --parents -t .
      tar c . | docker import --change 'ENTRYPOINT ["traefik"]' --change 'ENV PATH=/bin' - traefik:v3.7
      cd /run/whoami; rm -r /run/traefik; cp "$(command -v busybox)" .
      script() { printf '#!/busybox sh\n%s\n' "$2" >"$1"; chmod 755 "$1"; }
      script www/cgi-bin/stream 'echo Content-Type: text/plain; echo; for n in 1 2 3 4; do echo $n; /busybox sleep 1; done; echo end'
      script whoami 'echo "Hostname: $HOSTNAME" >/www/index.html; trap exit TERM; /busybox httpd -f -h /www & wait'
      tar c . | docker import --change 'ENTRYPOINT ["/whoami"]' - traefik/whoami
      """#
    let swarm = SwarmHosts(testbed)
    for node in testbed.nodes {
      try await add(node, to: swarm)
      try require(images, on: node.name)
    }
  }

  /// Three managers with a stand-in for Traefik.
  private func prepareSwarm() async throws {
    let swarm = SwarmHosts(testbed)
    for node in testbed.nodes {
      try await add(node, to: swarm)
      try node.write("OK", toRun: "web/www/ping")
      try swarm.makeWebImage("traefik", on: node.name, page: "Hostname: \(node.name)")
    }
    try require("docker secret rm vipd-key", on: "swarm1")
    let stack = """
      version: "3.8"
      services:
        traefik:
          image: traefik
          ports: [{target: 80, published: 80, mode: host}, {target: 443, published: 443, mode: host}]
          deploy: {mode: global}

      """
    try testbed["swarm1"].write(stack, toRun: "work/web.yaml")
    try require("docker stack deploy --resolve-image never --compose-file web.yaml web", on: "swarm1")
    for node in testbed.nodes {
      try await eventually(within: DockerEngine.patience, "Traefik runs on \(node.name)") {
        try run("curl --silent --fail --max-time 2 127.0.0.1/ping", on: node.name).status.isSuccess
      }
    }
    try provideClone(on: "swarm1")
  }

  /// The reader copies the examples from a clone of the repository.
  private func provideClone(on host: String) throws {
    try require(
      "mkdir -p vipd/Packaging && cp -r \(Repository.root.shellWord)/Packaging/examples vipd/Packaging/", on: host)
  }

  /// Two hosts with Docker, on which dnsmasq stands in for Pi-hole.
  private func prepareCompose() async throws {
    let hosts = SwarmHosts(testbed)
    // The image gets the check that the page suggests for images without one.
    let suggestion = try DocumentationPage.block(of: "Container.md", with: "nslookup")
    let check = try #require(suggestion.firstMatch(of: /\[CMD, (.*)\]/)).output.1.split(separator: ", ")
    let image = """
      set -e; mkdir -p /run/dns/etc; cd /run/dns; cp /etc/passwd /etc/group etc/; cp "$(command -v dnsmasq)" .
      ldd dnsmasq | grep -o '/[^ ]*' | xargs cp -L --parents -t .
      mkdir bin; cp "$(command -v busybox)" bin/nslookup
      tar c . | docker import --change 'HEALTHCHECK CMD \(check)' \
      --change 'ENTRYPOINT ["/dnsmasq", "-k", "--pid-file", "--address=/example.com/192.0.2.80"]' - pihole/pihole
      """
    for node in testbed.nodes {
      try await hosts.startEngine(on: node.name)
      try require(image, on: node.name)
      // Debian 12 has Compose only as a program of its own.
      try doctor.standIn(
        "docker", on: node.name,
        #"PATH=${PATH#*:}; if [ "$1" = compose ]; then shift; docker-compose "$@"; else docker "$@"; fi"#)
    }
    try provideClone(on: "dns1")
  }
}
