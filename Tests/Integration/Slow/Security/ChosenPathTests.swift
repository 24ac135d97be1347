import HostTools
import ProblemTypes
import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// Paths that a user without privileges chooses, and that root's programs would open.
@Suite("Paths that another user chooses", .secondTier, .runsClusters, .printsDaemonLogs)
struct ChosenPathTests {
  @Test("A process named keepalived cannot make the doctor read /dev/zero", arguments: ["daemon", "root"])
  func falseKeepalived(user: String) async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 1), services: false, daemons: false) { cluster in
      let node = cluster["n1"]
      let file = try node.write(cluster.fileText, toRun: "vipd.yaml")
      try node.perform("cp /bin/sh /run/keepalived")
      try node.spawn("setpriv", ["--reuid", user, "/run/keepalived", "-c", "sleep 600; :", "-f", "/dev/zero"])
      try await cluster.wait(until: "it runs") { try node.run("pgrep", ["-x", "keepalived"]).status.isSuccess }
      let doctor = [try Programs.beside("vipctl"), "doctor", "--config", file, "--listen", "0"]
      let result = try node.run("prlimit", ["--data=\(1 << 30)"] + doctor)
      #expect([.exited(0), .exited(2)].contains(result.status), "\(result.output)")
    }
  }

  @Test(
    "The root helper does not open a FIFO that is a user's script, or its interpreter",
    arguments: ["/run/fifo", "/run/check"])
  func interpreterIsFIFO(script: String) async throws {
    let file = ClusterFile(trackers: ["check": "script: [\(script)], user: daemon, interval: 100ms"])
    try await Cluster.with(file, on: .lan(nodes: 1), services: false, daemons: false) { cluster in
      let node = cluster["n1"]
      try node.install("#!/run/fifo\n", as: "check")
      try node.perform("mkfifo -m 755 /run/fifo", "chown daemon /run/check /run/fifo")
      let writer = try node.spawn("sh", ["-c", ": >/run/fifo"])
      try cluster.start("n1")
      try await cluster.wait(until: "the check has run") { try cluster.tracker("check", on: "n1").checks ?? 0 >= 5 }
      #expect(try cluster.tracker("check", on: "n1").detail.contains("not a regular file"))
      #expect(writer.isRunning, "a reader would have woken it")
    }
  }

  /// Each check leaves a line in /run/trace.
  private static let tracedFile = ClusterFile(trackers: [
    "root": "script: 'echo root >>/run/trace', shell: true, root: true, timeout: 30s",
    "script": "script: 'echo script >>/run/trace', shell: true, timeout: 30s",
    "http": "http: {url: 'http://localhost/http', socket: /run/root.sock, method: DELETE}, timeout: 30s",
    "docker": "docker: {container: proxy, socket: /run/root.sock}, timeout: 30s",
  ])

  private static let tracingServer = #"""
    import socketserver
    class Handler(socketserver.StreamRequestHandler):
        def handle(self):
            with open("/run/trace", "ab") as trace: trace.write(self.rfile.readline())
    server = socketserver.UnixStreamServer("/run/root.sock", Handler)
    print("ready", flush=True)
    server.serve_forever()
    """#

  private func startTracingServer(in cluster: Cluster) async throws {
    let server = try cluster["n1"].spawn("/usr/bin/python3", ["-c", Self.tracingServer])
    try await cluster.wait(until: "the server listens") { server.log.contains("ready") }
  }

  /// Runs the doctor at the end of a line for the shell, which begins in /run.
  private func examine(_ file: String, after line: String, in cluster: Cluster) throws -> DoctorTestbed.Examination {
    try DoctorTestbed(testbed: cluster.testbed)
      .examine("n1", ["--config", file, "--listen", "0"], as: ["sh", "-ec", "cd /run; \(line) \"$@\"", "sh"])
  }

  @Test("As root, the doctor runs the checks of a file only if no other user can have written it")
  func untrustedFile() async throws {
    let untrusted = [
      ("cd user;", "vipd.yaml"),
      ("mkdir user/gone; cd user/gone; rmdir ../gone;", "../vipd.yaml"),
      (#"name=shared/$(printf '\314\201\377'); cp -a user $name; cd $name;"#, "vipd.yaml"),
      ("cp -a user/vipd.yaml gone; exec 3<gone; rm gone;", "/dev/fd/3"),
      ("cat vipd.yaml |", "/dev/stdin"), ("cat vipd.yaml |", "-"),
    ]
    let trusted = [("", "vipd.yaml"), ("cd /;", "run/vipd.yaml"), ("cd shared; ln -s ../vipd.yaml link;", "link")]
    try await Cluster.with(Self.tracedFile, on: .lan(nodes: 1), services: false, daemons: false) { cluster in
      let node = cluster["n1"]
      try node.write(cluster.fileText, toRun: "vipd.yaml")
      try node.perform(
        "cd /run", "install -m 666 /dev/null trace", "mkdir -m 1777 shared", "mkdir user", "cp vipd.yaml user",
        "chown -R daemon user")
      try await startTracingServer(in: cluster)
      for (line, file) in untrusted {
        let findings = try examine(file, after: line, in: cluster).findings
        #expect(findings.filter { $0.subject == "health checks" }.map(\.severity) == [.note], "\(line)")
        #expect(try node.shell("cat /run/trace; : >/run/trace") == "", "\(line)")
      }
      for (line, file) in trusted {
        #expect(try !examine(file, after: line, in: cluster).findings.contains { $0.subject == "health checks" })
        let trace = try node.shell("cat /run/trace; : >/run/trace")
        #expect(["root\n", "script\n", "DELETE /http", "/containers/"].allSatisfy(trace.contains), "\(line) \(trace)")
      }
    }
  }

  @Test("For every caller, the doctor runs checks only from a file that nobody but root and the caller can change")
  func fileOfAnotherUser() async throws {
    // The directory and its file have the owner, and the modes that the umask leaves. User 2999 has no name.
    let cases = [
      (caller: "alice", owner: "bob:bob", umask: "022", isTrusted: false),
      (caller: "alice", owner: "alice:bob", umask: "002", isTrusted: false),
      (caller: "alice", owner: "root:root", umask: "000", isTrusted: false),
      (caller: "root", owner: "alice:alice", umask: "022", isTrusted: false),
      (caller: "alice", owner: "alice:alice", umask: "022", isTrusted: true),
      (caller: "alice", owner: "alice:alice", umask: "002", isTrusted: true),
      (caller: "alice", owner: "root:root", umask: "022", isTrusted: true),
      (caller: "2999", owner: "2999:2999", umask: "022", isTrusted: true),
      (caller: "root", owner: "root:root", umask: "022", isTrusted: true),
    ]
    try await Cluster.with(Self.tracedFile, on: .lan(nodes: 1), services: false, daemons: false) { cluster in
      let node = cluster["n1"]
      try node.addAccounts()
      try node.write(cluster.fileText, toRun: "vipd.yaml")
      try await startTracingServer(in: cluster)
      try node.perform("install -m 666 /dev/null /run/trace", "chmod 666 /run/root.sock", "mkdir -m 1777 /run/tmp")
      for example in cases {
        try node.perform(
          "cd /run", "rm -rf home", "umask \(example.umask)", "mkdir home", "cat vipd.yaml >home/vipd.yaml",
          "chown -R \(example.owner) home")
        let caller = ["--reuid", example.caller, "--regid", example.caller, "--clear-groups"]
        let doctor = [try Programs.beside("vipctl"), "doctor", "--config", "/run/home/vipd.yaml", "--listen", "0"]
        let page = try node.run("setpriv", caller + doctor).output
        let lastLine = try #require(page.split(separator: "\n").last)
        let trace = try node.shell("cat /run/trace; : >/run/trace")
        if example.isTrusted {
          #expect(trace.contains("DELETE /http"), "\(example)")
          // Only root can run a script.
          #expect(lastLine.contains("health checks were not run") == (example.caller != "root"), "\(example)")
          #expect(!lastLine.contains("the health checks were not run"), "\(example)")
        } else {
          let note = try #require(page.split(separator: "\n\n").first { $0.contains("note: health checks") })
          #expect(trace == "" && lastLine.contains("the health checks were not run"), "\(example)")
          #expect(note.contains("make a copy that only \(example.caller)") && !page.contains(/chown|chmod/))
          // The suggested command must also work if new files are writable for a shared group.
          let command = String(try #require(note.firstMatch(of: /install .*/)).output)
          let inSharedGroup = ["--reuid", example.caller, "--regid", "bob", "--clear-groups"]
          let line = "umask 002; export TMPDIR=/run/tmp; \(command)"
          let printed = try node.run("setpriv", inSharedGroup + ["sh", "-c", line]).output
          let copy = String(try #require(printed.firstMatch(of: #//run/tmp/tmp\.\w+/vipd\.yaml/#), "\(printed)").output)
          _ = try node.run("setpriv", inSharedGroup + doctor.replacing(["/run/home/vipd.yaml"], with: [copy]))
          #expect(try node.shell("cat /run/trace; : >/run/trace").contains("DELETE /http"), "\(example)")
        }
      }
    }
  }

  @Test("The root helper refuses a relative cluster file if its working directory is gone")
  func removedWorkingDirectory() async throws {
    let file = ClusterFile(trackers: ["check": "script: [/bin/true], root: true"])
    try await Cluster.with(file, on: .lan(nodes: 1), services: false, daemons: false) { cluster in
      try cluster["n1"].write(cluster.fileText, toRun: "user/vipd.yaml")
      let line = "cd /run/user; chown -R daemon .; mkdir gone; cd gone; rmdir ../gone; exec $0 --config ../vipd.yaml"
      try cluster["n1"].spawn("sh", ["-ec", line, Programs.beside("vipd")])
      try await cluster.awaitStatus(on: "n1", saying: "cannot find out who can change it")
    }
  }

  @Test("The doctor runs no script of a file that the listener at --url has named")
  func fileFromURL() async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 1), services: false) { cluster in
      try await cluster.awaitStatus(on: "n1", saying: "ingress")
      try cluster["n1"].perform("install -m 666 /dev/null /run/trace")
      // vipd does not reload this file, and only names it.
      try cluster.write(Self.tracedFile)
      let doctor = try cluster.vipctl(
        "doctor", "--url", "http://127.0.0.1", "--timeout", "30s", "--listen", "0", on: "n1")
      #expect(doctor.output.contains("/run/rehearsal/vipd.yaml: "))
      #expect(try cluster["n1"].shell("cat /run/trace") == "")
    }
  }

  @Test(
    "vipd changes its credentials directory through a link only if the link's directory belongs to root",
    arguments: ["keys", "up/keys/"], ["root", "daemon"])
  func linkedCredentials(path: String, owner: String) async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 1), services: false, daemons: false) { cluster in
      let node = cluster["n1"]
      try node.addAccounts()
      try node.perform(
        "cd /run", "chmod 755 keys", "chmod 444 keys/vipd-key", "install -d -o \(owner) links", "ln -s ../keys links",
        "ln -s .. links/up")
      let vipd = try [Programs.beside("vipd"), "--config", node.write(cluster.fileText, toRun: "vipd.yaml")]
      try node.spawn("sh", ["-c", "umask 077; CREDENTIALS_DIRECTORY=/run/links/\(path) exec \"$@\"", "sh"] + vipd)
      try await cluster.awaitStatus(on: "n1", saying: owner == "root" ? "ingress" : "can read this secret")
      #expect(try node.shell("stat --format %U:%a /run/keys") == (owner == "root" ? "vipd:550\n" : "root:755\n"))
      #expect(try node.shell("stat --format %U:%G:%a /run/vipd/vipd.sock") == "root:vipd:660\n")
    }
  }
}
