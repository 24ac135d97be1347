// What the status tells an admin beside its verdict: the order of many addresses, hints, and the state of the disk.

import Status
import TestTraits
import Testbed
import Testing

@Suite("The status for people", .integration(.slow), .runsClusters, .printsDaemonLogs)
struct StatusLayoutTests {
  /// In descending order. No node can hold .105, only n1 can hold .107, and .101 has `verify`.
  static let elevenAddresses = {
    var file = ClusterFile()
    file.trackers = [
      "postfix: {tcp: 25, weight: 0}", "proxy: {tcp: 80, timeout: 10s}",
      "disk: {file: /run/disk, weight: 0, nodes: [n2, n3]}",
    ]
    file.routers = (97...107).reversed().map { number in
      let track = [105: "postfix", 107: "disk"][number] ?? "proxy"
      return ClusterFile.Router(
        name: "site\(number)", vrid: number, addresses: ["10.0.10.\(number == 100 ? 96 : number)/24"], track: [track],
        more: number == 101 ? ["verify: {tcp: 80}"] : [])
    }
    return file.text(for: .lan())
  }()

  @Test("Of eleven addresses, the broken ones come first, each with its cause, and the others by number")
  func order() async throws {
    try await Cluster.with(text: Self.elevenAddresses) { cluster in
      let entries =
        #/(?s)ADDRESS[^\n]*\n10.0.10.105 .*postfix fails.*\n10.0.10.107 .*disk fails.*\n10.0.10.96 .*\n10.0.10.106 /#
      var page = ""
      try await cluster.wait(until: "the status is in order, and short, not:\n\(page)") {
        page = try cluster["n1"].run(Programs.beside("vipctl"), ["status"]).output
        return page.contains(entries) && page.split(separator: "\n").count <= 26
      }
    }
  }

  @Test("A check that has only ever passed on one node gets the hint `primary: true`")
  func primary() async throws {
    try await Cluster.with(ClusterFile(trackers: ["leader": "file: /run/leader"]), services: false) { cluster in
      try cluster["n2"].write("", toRun: "leader")
      try await cluster.awaitStatus(on: "n2", saying: "n1 and n3: leader fails", "give it `primary: true`")
    }
  }

  @Test(
    "A full or read-only state disk is a warning, and vipd still holds the address",
    arguments: [("size=16k", "its disk is full"), ("ro", "Read-only file system")])
  func stateDisk(option: String, text: String) async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 1), services: false, daemons: false) { cluster in
      let node = cluster["n1"]
      try node.perform(
        "mkdir -p /run/state /run/vipd", "mount -t tmpfs -o \(option) none /run/state", "! cp /dev/zero /run/state/")
      let file = try node.write(cluster.fileText, toRun: "vipd.yaml")
      try node.spawn(Programs.beside("vipd"), ["--config", file], environment: ["STATE_DIRECTORY": "/run/state"])
      try await cluster.awaitStatus(on: "n1", saying: "WARNING, 10.0.10.39 is held", text)
    }
  }

  @Test("The service manager learns what the node holds", .integration(.tools))
  func serviceManager() async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 1), services: false, daemons: false) { cluster in
      let node = cluster["n1"]
      let listener = """
        import os, socket
        os.umask(0)
        manager = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        manager.bind('/run/notify')
        while True: print(manager.recv(1000))
        """
      let manager = try node.spawn("python3", ["-uc", listener])
      try await cluster.wait(until: "the socket exists") {
        try node.run("test", ["-S", "/run/notify"]).status.isSuccess
      }
      let file = try node.write(cluster.fileText, toRun: "vipd.yaml")
      try node.spawn(Programs.beside("vipd"), ["--config", file], environment: ["NOTIFY_SOCKET": "/run/notify"])
      try await cluster.wait(until: "the status has the address, not \(manager.log)") {
        manager.log.contains("STATUS=n1 holds 10.0.10.39; OK")
      }
    }
  }
}
