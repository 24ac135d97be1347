import Glibc
import TestTraits
import Testbed
import Testing
import TextOutput

@testable import ClusterSupport

/// `vipctl apply` with real daemons, and a stand-in for ssh. `BootedApplyTests` has the real one.
@Suite("Applying a file to all nodes", .runsClusters, .printsDaemonLogs)
struct ApplyTests {
  private static let path: String = "/run/rehearsal/vipd.yaml"
  private static let old: String = ClusterFile(more: ["notify: {run: [/bin/true], root: true}"]).text(for: .lan())
  private static let new: String = ClusterFile(addresses: ["10.0.10.39/24", "10.0.10.40/24"]).text(for: .lan())
  private static let draft: String = "it's $(new).yaml"

  private func withCluster(_ body: (Cluster) async throws -> Void) async throws {
    try await Cluster.with(text: Self.old) { cluster in
      for node in cluster.testbed.nodes { try await node.startRemoteShell() }
      try cluster["n2"].write(Self.new, toRun: Self.draft)
      try await cluster.holder(is: "n1")
      try cluster.command("wait", on: "n2")
      try await body(cluster)
    }
  }

  private func start(_ options: [String], file: String = "/run/\(draft)", on node: TestbedNode) throws -> NodeProcess {
    let path = "/run/remote-shell:\(try Programs.directory()):/usr/sbin:/usr/bin:/sbin:/bin"
    return try node.spawn(
      Programs.beside("vipctl"), ["apply", "--path", Self.path, file] + options, environment: ["PATH": path])
  }

  private func apply(_ options: String..., in cluster: Cluster) throws -> CommandResult {
    try start(options, on: cluster["n2"]).result()
  }

  /// A file whose hook holds up each node on which /run/hold exists.
  private static let holding: String = ClusterFile(more: [
    "notify: {run: [/bin/sh, -c, 'while [ -e /run/hold ]; do touch /run/held; sleep 0.1; done'], root: true}"
  ]).text(for: .lan())

  /// Starts a run from n2, and returns when `node` has reloaded, and its hook runs.
  private func startHeldRun(at node: String, file: String = "/run/\(draft)", in cluster: Cluster) async throws
    -> NodeProcess
  {
    try cluster["n2"].write(Self.holding, toRun: String(file.trimmingPrefix("/run/")))
    try cluster[node].perform("touch /run/hold")
    let run = try start(["--yes", "--timeout", "2m"], file: file, on: cluster["n2"])
    try await eventually(within: .seconds(60), "\(node) has reloaded") {
      try cluster[node].shell("ls /run").contains("held")
    }
    return run
  }

  /// All nodes have the text on disk and in effect, and nothing else is left.
  private func expect(_ text: String, in cluster: Cluster, at place: SourceLocation = #_sourceLocation) throws {
    for node in cluster.testbed.nodes {
      #expect(try node.shell("cat \(Self.path)") == text, "\(node.name)", sourceLocation: place)
      #expect(try cluster.vipctl("reload", "--dry-run", on: node.name).status.isSuccess, sourceLocation: place)
      #expect(
        try !node.shell("ls /run /run/rehearsal").contains(/staged|replaced|apply/), sourceLocation: place)
    }
  }

  @Test(
    "Nothing changes without consent, the holder changes last, a second run changes nothing, and `.previous` undoes it")
  func consent() async throws {
    try await withCluster { cluster in
      let unasked = try apply(in: cluster)
      #expect(unasked.status == .exited(1) && unasked.output.contains("add --yes"), "\(unasked)")
      let plan = try apply("--dry-run", in: cluster)
      #expect(plan.status.isSuccess && plan.output.contains("10.0.10.40"), "\(plan)")
      try expect(Self.old, in: cluster)

      // This alias leads to the holder, so n3 must be found by its address.
      try cluster["n2"].write(Cluster.address, toRun: "remote-shell/n3")
      let hotfix = Self.old + "# a hotfix\n"
      try cluster["n3"].perform(
        "echo '# a hotfix' >>\(Self.path)", "chmod 640 \(Self.path)",
        "chgrp $(id -gn vipd || echo nogroup) \(Self.path)")
      try cluster.command("reload", on: "n3")
      let first = try apply("--yes", in: cluster)
      #expect(first.output.contains("its present file differs from that of n1 and n2, and is kept as"), "\(first)")
      #expect(
        try cluster["n3"].shell("stat --format %a:%g \(Self.path).previous; cat \(Self.path).previous") == "600:0\n"
          + hotfix
      )
      #expect(try cluster["n1"].shell("cat \(Self.path).previous") == Self.old)
      #expect(first.status.isSuccess && first.output.contains("n3: applied\nn2: applied\nn1: applied\n"), "\(first)")
      try expect(Self.new, in: cluster)
      #expect(try cluster.vipctl("history", on: "n1").output.contains("by root; ingress changed"))
      let second = try apply("--yes", in: cluster)
      #expect(second.status.isSuccess && !second.output.contains("applied"), "\(second)")

      let undo = try start(["--yes"], file: Self.path + ".previous", on: cluster["n2"]).result()
      #expect(undo.status.isSuccess, "\(undo)")
      try expect(Self.old, in: cluster)
      #expect(try cluster["n2"].shell("cat \(Self.path).previous") == Self.new)
    }
  }

  @Test(
    "A second run is refused. After an interruption or a kill, all nodes restore the old file",
    arguments: ["TERM", "KILL"])
  func interruption(signal: String) async throws {
    try await withCluster { cluster in
      let first = try await startHeldRun(at: "n2", in: cluster)
      let second = try start(["--yes"], file: Self.path, on: cluster["n1"]).result()
      #expect(second.status == .exited(1) && second.output.contains("another `vipctl apply`"), "\(second)")
      #expect(second.output.contains(/: root has run it on \S+ since \d{4}-\d\d-\d\d \d\d:\d\d UTC/), "\(second)")
      first.send(signal == "KILL" ? SIGKILL : SIGTERM)
      let result = first.result()
      #expect(signal == "KILL" || result.status == .exited(1) && result.output.contains("interrupted"), "\(result)")
      try await cluster.wait(until: "the locks are gone") {
        try cluster.testbed.nodes.allSatisfy { try !$0.shell("ls /run").contains("apply") }
      }
      try cluster["n2"].perform("rm /run/hold")
      try expect(Self.old, in: cluster)
    }
  }

  @Test("An undo that fails loses neither file")
  func failedUndo() async throws {
    try await withCluster { cluster in
      let run = try await startHeldRun(at: "n1", file: Self.path + ".previous", in: cluster)
      run.send(SIGTERM)
      #expect(run.result().status == .exited(1))
      try cluster["n1"].perform("rm /run/hold")
      try expect(Self.old, in: cluster)
      #expect(try cluster["n2"].shell("cat \(Self.path).previous") == Self.holding)
    }
  }

  @Test("A rollback keeps an edit of the node's own file on disk, but takes it out of effect")
  func editedInPlace() async throws {
    try await withCluster { cluster in
      let digest = try cluster.status("n2").configuration.digest
      let run = try await startHeldRun(at: "n1", file: Self.path, in: cluster)
      run.send(SIGTERM)
      let result = run.result()
      try cluster["n1"].perform("rm /run/hold")
      let statement = "n3 has the old file\nn2 runs the old file, but has the new file on disk"
      #expect(result.status == .exited(1) && result.output.contains(statement), "\(result)")
      #expect(try cluster["n2"].shell("cat \(Self.path)") == Self.holding)
      for node in ["n1", "n2", "n3"] { #expect(try cluster.status(node).configuration.digest == digest, "\(node)") }
    }
  }

  @Test(
    "A refused edit that is put back on disk still stops a drain, even if the rollback fails",
    arguments: [
      (["n3"], "n3 runs the old file, but has another file on disk"), (["n1", "n2", "n3"], "no node has a copy"),
    ])
  func rollbackToRefusedEdit(editedNodes: [String], report: String) async throws {
    try await withCluster { cluster in
      let edit = Self.old.replacing("track: []", with: "track: [app]") + "trackers: {app: {script: [/bin/false]}}\n"
      for node in editedNodes { try cluster[node].write(edit, toRun: "rehearsal/vipd.yaml") }
      let refusal = try start(["--yes"], file: Self.path, on: cluster["n3"]).result().output
      #expect(refusal.contains("on disk already") && refusal.contains("no node was changed"), "\(refusal)")
      #expect(try cluster.vipctl("reload", on: "n3").status == .exited(1))
      let run = try await startHeldRun(at: "n3", in: cluster)
      run.send(SIGTERM)
      #expect(run.result().output.contains(report))
      try cluster["n3"].perform("rm /run/hold")
      #expect(try cluster.vipctl("drain", on: "n3").output.contains("a reload refuses"))
    }
  }

  @Test("A rollback does not take an address that was left out because another host has it")
  func rollbackToRefusedAddress() async throws {
    try await withCluster { cluster in
      try cluster.testbed.client.perform("ip address add 10.0.10.77/24 dev eth0")
      let refused = Self.old.replacing("/24\"", with: "/24\", 10.0.10.77/24")
      try cluster["n1"].write(refused, toRun: "rehearsal/vipd.yaml")
      #expect(try cluster.vipctl("reload", on: "n1").status == .exited(1))
      try await cluster.stop("n1")
      try cluster.start("n1", running: .vipd(file: refused))
      try await cluster.awaitStatus(on: "n1", saying: "leaves out 10.0.10.77")

      let run = try await startHeldRun(at: "n1", in: cluster)
      run.send(SIGTERM)
      let result = run.result()
      try cluster["n1"].perform("rm /run/hold")
      #expect(result.output.contains("n1 has the old file"), "\(result)")
      #expect(try cluster.vipctl("status", on: "n1").output.contains("leaves out 10.0.10.77"))
      #expect(!cluster["n1"].holds("10.0.10.77"))
    }
  }

  @Test("The holder is removed only if a node that stays can take over")
  func removedHolder() async throws {
    try await withCluster { cluster in
      try cluster["n2"].write(Self.old.replacing(/.*name: n1.*\n/, with: ""), toRun: Self.draft)
      for node in ["n2", "n3"] { try cluster.command("drain", on: node) }
      try await cluster.awaitStatus(on: "n1", saying: "n2 and n3 are drained")
      let refused = try apply("--yes", in: cluster)
      #expect(refused.status == .exited(1) && refused.output.contains("(n2 is not ready: it is drained"), "\(refused)")
      try expect(Self.old, in: cluster)
      try cluster.command("resume", on: "n2")
      #expect(try apply("--yes", in: cluster).status.isSuccess)
      try await cluster.wait(until: "n2 has taken over") { cluster["n2"].holds(Cluster.address) }
    }
  }

  @Test("A node that is lost halfway is named, and can be skipped or removed")
  func lostNode() async throws {
    try await withCluster { cluster in
      let run = try await startHeldRun(at: "n3", in: cluster)
      try cluster["n3"].perform("kill $(pgrep -o -x perl) $(pgrep -x vipctl); rm /run/hold")
      let lost = run.result()
      #expect(
        lost.status == .exited(1) && lost.output.contains(/n3 does not respond.*\nn2 has the old file/), "\(lost)")
      try await cluster.wait(until: "n3 has restored its file") {
        try cluster["n3"].shell("cat \(Self.path)") == Self.old
      }
      try cluster["n2"].write(Self.new, toRun: Self.draft)
      let skipping = try apply("--yes", "--skip", "n3", in: cluster)
      #expect(skipping.status.isSuccess && skipping.output.contains("The file is on n1 and n2."), "\(skipping)")

      try cluster["n2"].write(Self.new.replacing(/.*name: n3.*\n/, with: ""), toRun: Self.draft)
      #expect(try apply("--yes", in: cluster).status == .exited(1), "a live node must learn that it is removed")
      try await cluster.stop("n3")
      try await cluster.wait(until: "n2 misses n3") { try cluster.status("n2").nodes.last?.isAlive == false }
      let removal = try apply("--yes", in: cluster)
      #expect(removal.status.isSuccess && removal.output.contains("n3:\n  is down"), "\(removal)")
    }
  }

  @Test("A file that another program replaces during the run is reported, and kept")
  func foreignEdit() async throws {
    try await withCluster { cluster in
      let run = try await startHeldRun(at: "n1", in: cluster)
      try cluster["n3"].perform("echo '# edited' >>\(Self.path)")
      try cluster["n1"].perform("rm /run/hold")
      let result = run.result()
      #expect(
        result.status == .exited(1) && result.output.contains(/n3 runs the new file, but has another/), "\(result)")
      #expect(try cluster["n3"].shell("cat \(Self.path)").hasSuffix("# edited\n"))
    }
  }

  @Test("A removed node that refuses the change is not taken for a dead one")
  func lockedRemovedNode() async throws {
    try await withCluster { cluster in
      try await cluster.stop("n3")
      try await cluster.wait(until: "n2 misses n3") { try cluster.status("n2").nodes.last?.isAlive == false }
      try cluster["n3"].spawn("flock", ["/run/vipctl-apply.lock", "sh", "-c", "touch /run/locked; exec sleep 600"])
      try await eventually("n3 is locked") { try cluster["n3"].shell("ls /run").contains("locked") }
      try cluster["n2"].write(Self.new.replacing(/.*name: n3.*\n/, with: ""), toRun: Self.draft)
      let result = try apply("--yes", in: cluster)
      #expect(result.status == .exited(1) && !result.output.contains("is down"), "\(result)")
    }
  }

  @Test("A new cluster gets the key beside the file, unless a stranger has put it there")
  func keyBesideFile() async throws {
    try await Cluster.with(text: Self.old, daemons: false) { cluster in
      for node in cluster.testbed.nodes { try await node.startRemoteShell() }
      try cluster["n2"].write(Self.new, toRun: Self.draft)
      try cluster["n2"].write(String(repeating: "5a", count: 32), toRun: "key")
      let own = try apply("--dry-run", in: cluster)
      #expect(own.status.isSuccess && own.output.contains("gets the cluster key"), "\(own)")
      try cluster["n2"].perform("chown daemon /run/key")
      let foreign = try apply("--dry-run", in: cluster)
      #expect(foreign.status == .exited(1) && foreign.output.contains("key belongs to daemon"), "\(foreign)")
    }
  }

  @Test("Before the first start, an address that another host has is refused, unless it is forced")
  func firstAddressInUse() async throws {
    try await Cluster.with(text: Self.old, daemons: false) { cluster in
      for node in cluster.testbed.nodes { try await node.startRemoteShell() }
      try cluster["n2"].write(Self.new, toRun: Self.draft)
      try cluster["n1"].perform("ip address add 10.0.10.39/24 dev eth0")
      try cluster.testbed.client.perform("ip address add 10.0.10.40/24 dev eth0")
      let refusal = try apply("--yes", in: cluster)
      #expect(refusal.status == .exited(1) && refusal.output.contains("already has 10.0.10.40"), "\(refusal)")
      #expect(refusal.output.contains(/if that host gives it up before .*--force/), "\(refusal)")
      #expect(!refusal.output.contains("already has 10.0.10.39"), "a peer may run keepalived")
      #expect(try apply("--dry-run", "--force", in: cluster).status.isSuccess)

      let arguments = ["init", "10.0.10.40/24", "--nodes", "10.0.10.31,10.0.10.32", "--directory", "/run/first"]
      let first = try cluster["n2"].run(Programs.beside("vipctl"), arguments)
      #expect(first.status.isSuccess && first.output.contains(/warning: .* already has 10.0.10.40/), "\(first)")
    }
  }

  @Test("A check that has already failed everywhere does not excuse a change after which `verify` fails")
  func worseFault() async throws {
    let file = ClusterFile(
      trackers: ["app": "script: [/usr/bin/test, '!', -e, /run/broken]"], more: ["verify: {tcp: 80}"])
    try await Cluster.withReachableAddress(file, on: .lan(nodes: 2)) { cluster in
      for node in [cluster["n2"], cluster["n1"]] {
        try await node.startRemoteShell()
        try node.perform("touch /run/broken")
      }
      try await cluster.awaitStatus(on: "n2", saying: "is unhealthy")
      try cluster["n2"].write(cluster.fileText.replacing("tcp: 80", with: "tcp: 81"), toRun: Self.draft)
      let result = try apply("--yes", in: cluster)
      #expect(result.status == .exited(1) && result.output.contains("`verify` fails"), "\(result)")
      #expect(try cluster["n1"].shell("cat \(Self.path)") == cluster.fileText)
    }
  }

  /// Runs `vipctl edit n1` on n2's terminal, where each start of the editor runs the next of these shell commands.
  ///
  /// - Parameter job: what a shell with job control runs, with `EDIT` in place of that command.
  private func edit(_ edits: [String], answering answers: String, job: String = "exec EDIT", in cluster: Cluster) throws
    -> CommandResult
  {
    try cluster["n2"].write(
      "set -m; " + job.replacing("EDIT", with: "vipctl edit n1 --path \(Self.path)"), toRun: "job")
    let cases = edits.enumerated().map { "\($0.offset + 1)) \($0.element) ;;" }.joined(separator: "\n")
    let editor = "echo >>/run/starts; case $(wc -l </run/starts) in\n\(cases)\nesac\n"
    try cluster["n2"].write(editor, toRun: "my editor")
    try cluster["n2"].write(answers, toRun: "answers")
    try cluster["n2"].write("10.0.10.31", toRun: "remote-shell/n1")
    return try cluster["n2"].run(
      "sh",
      [
        "-c",
        """
        export PATH=/run/remote-shell:\(try Programs.directory()):$PATH TMPDIR=/run/drafts VISUAL='sh "/run/my editor"'
        rm -rf /run/starts $TMPDIR; mkdir $TMPDIR
        script --quiet --return --command 'exec bash /run/job' /dev/null </run/answers
        """,
      ])
  }

  @Test("An edit can be corrected, is kept if it is not applied, and never overwrites a later change")
  func editing() async throws {
    try await withCluster { cluster in
      func drafts() throws -> String {
        try cluster["n2"].shell("find /run/drafts -type f -printf '%m ' -exec tail -1 {} +")
      }
      let script = try cluster.vipctl("edit", on: "n2")
      #expect(script.status == .exited(1) && script.output.contains("use `vipctl apply`"), "\(script)")
      let unchanged = try edit(["sleep 2; touch \"$1\""], answering: "", in: cluster)
      #expect(
        try unchanged.status.isSuccess && unchanged.output.contains("unchanged") && drafts() == "", "\(unchanged)")

      let window = try edit(["true"], answering: "", in: cluster)
      #expect(
        window.status == .exited(1) && window.output.contains("--wait")
          && window.output.contains("kept as /run/drafts/"), "\(window)")
      #expect(try drafts() != "")

      let aside = try edit(["sleep 2; echo later >\"$1.later\""], answering: "", in: cluster)
      #expect(try aside.output.contains("has left files in") && drafts().hasSuffix("later\n"), "\(aside)")

      let abandoned = try edit(["echo typo >>\"$1\""], answering: "n\n", in: cluster)
      #expect(abandoned.status == .exited(1) && abandoned.output.contains("kept as /run/drafts/"), "\(abandoned)")
      #expect(try drafts() == "600 typo\n")

      let killed = try edit(["echo unsaved >\"$1.save\"; false"], answering: "", in: cluster)
      #expect(try killed.output.contains("has left files in") && drafts().hasSuffix("unsaved\n"), "\(killed)")

      // The other admin needs the locks.
      let other = "cp \"$1\" /run/other; echo '# other' | tee -a \"$1\" >>/run/other; echo '# mine' >>\"$1\""
      let late = try edit(["\(other); vipctl apply --yes --path \(Self.path) /run/other"], answering: "", in: cluster)
      #expect(late.status == .exited(1) && late.output.contains("n1, n2, and n3 has changed meanwhile"), "\(late)")
      #expect(try drafts() == "600 # mine\n")
      try expect(Self.old + "# other\n", in: cluster)

      let edits = [
        "echo typo >>\"$1\"", "sed -i '$d; s|10.39/|10.19/|' \"$1\"", "cp /run/it*.yaml \"$1\"; touch \"$1~\"",
      ]
      let corrected = try edit(edits, answering: "\n\ny\n", in: cluster)
      #expect(corrected.status.isSuccess && corrected.output.contains("10.0.10.19 would replace"), "\(corrected)")
      #expect(try drafts() == "")
      try expect(Self.new, in: cluster)
    }
  }

  @Test("An edit through a skipped node starts from the newest file, shows its lines, and catches that node up")
  func editOnStaleNode() async throws {
    try await withCluster { cluster in
      let alert = "alerts: [{run: [/bin/true, oncall]}]\n"
      try cluster["n2"].write(Self.old + alert, toRun: Self.draft)
      let skipping = try apply("--yes", "--skip", "n1", in: cluster)
      #expect(skipping.status.isSuccess && !skipping.output.contains("oncall"), "\(skipping)")
      try cluster["n1"].perform("chmod 644 \(Self.path)")

      let declined = try edit(["true"], answering: "2\nn\n", in: cluster)
      #expect(declined.output.contains("1  n2 and n3: modified"), "\(declined)")
      #expect(declined.status == .exited(1) && declined.output.contains("-" + alert.dropLast()), "\(declined)")

      let caughtUp = try edit(["echo '# mine' >>\"$1\"", "sed -i '$d' \"$1\""], answering: "\ne\ny\n", in: cluster)
      #expect(caughtUp.status.isSuccess && caughtUp.output.contains("Apply it to n1?"), "\(caughtUp)")
      try expect(Self.old + alert, in: cluster)
    }
  }

  @Test("An invalid file that the editor leaves as it is does not count as a success")
  func unrepairedFile() async throws {
    try await withCluster { cluster in
      try cluster["n1"].perform("echo 'vird: 1' >>\(Self.path)")
      let run = try edit(["sleep 2"], answering: "n\n", in: cluster)
      #expect(run.status == .exited(1) && run.output.contains("vird"), "\(run)")
    }
  }

  @Test("A dead node is reported before the editor opens, and can still be removed")
  func editBesideDeadNode() async throws {
    try await withCluster { cluster in
      try await cluster.stop("n3")
      try cluster["n3"].perform("kill $(pgrep -o -x perl)")
      try await cluster.wait(until: "no node hears n3") {
        try ["n1", "n2"].allSatisfy { try cluster.status($0).nodes.last?.isAlive == false }
      }
      let removal = "sed -i '/name: n3/d' \"$1\""
      let declined = try edit([removal], answering: "\n", in: cluster)
      #expect(declined.status == .exited(1) && declined.output.contains("--skip n3"), "\(declined)")
      #expect(try !cluster["n2"].shell("ls /run").contains("starts"))
      let removed = try edit([removal], answering: "y\ny\n", in: cluster)
      #expect(removed.status.isSuccess && removed.output.contains("The file is on n1 and n2."), "\(removed)")
    }
  }

  @Test("The keys that send signals belong to the editor, vipctl stops with it, and a hangup waits for its text")
  func signalsInEditor() async throws {
    try await withCluster { cluster in
      let busy = "trap '' INT QUIT; kill -INT 0; kill -QUIT 0; kill -STOP $PPID; echo '# mine' >>\"$1\""
      let result = try edit([busy], answering: "y\n", job: "EDIT; echo stopped with $?; fg", in: cluster)
      #expect(result.status.isSuccess && result.output.contains("stopped with \(128 + SIGTSTP)"), "\(result)")
      try expect(Self.old + "# mine\n", in: cluster)

      _ = try edit(["trap '' HUP; kill -HUP 0; sleep 1; echo unsaved >\"$1.save\""], answering: "", in: cluster)
      try await cluster.wait(until: "the text is saved") {
        try cluster["n2"].shell("cat /run/drafts/*/*.save") == "unsaved\n"
      }
    }
  }

  @Test(
    "What sudo wants after a right password is not called a rejection",
    arguments: [
      (#"printf '\nvipctl-apply-password\n'"#, "asks for a second factor"),
      ("echo 'sudo: password is expired'; printf 'Current password: '", "sudo: password is expired"),
      (#"printf 'Sorry, try again.\n\nvipctl-apply-password\n'"#, #""complaint":"Sorry, try again.""#),
    ])
  func sudoWantsMore(afterPassword: String, expected: String) async throws {
    try await Cluster.with(text: Self.old, on: .lan(nodes: 1), services: false, daemons: false) { cluster in
      let sudo = #"#!/bin/sh\#nexec >&2; printf '\nvipctl-apply-password\n'; \#(afterPassword); exec sleep 600"#
      try cluster["n1"].install(sudo, as: "bin/sudo")
      let output = try cluster["n1"].shell(
        """
        cp \(Programs.beside("vipctl")) /run/bin/vipctl
        echo 'vipctl-apply {"becomeRoot":{"hasPassword":true}}' |
          PATH=/run/bin:$PATH setpriv --reuid=nobody /run/bin/vipctl apply-node
        """)
      #expect(output.contains(expected), "\(output)")
    }
  }

  @Test("A hook that the change breaks causes a rollback, unless the change is forced")
  func brokenHook() async throws {
    try await withCluster { cluster in
      try cluster["n2"].write(
        ClusterFile(more: ["notify: {run: [/no/program], when: [active]}"]).text(for: .lan()), toRun: Self.draft)
      let missing = try apply("--yes", in: cluster)
      #expect(missing.status == .exited(1) && missing.output.contains(/cannot run: .no.program/), "\(missing)")
      #expect(!missing.output.contains("on disk already"), "\(missing)")

      let file = ClusterFile(more: ["notify: [{run: [/bin/false], retry: true}]"]).text(for: .lan())
      try cluster["n2"].write(file, toRun: Self.draft)
      let result = try apply("--yes", "--timeout", "5s", in: cluster)
      #expect(result.status == .exited(1) && result.output.contains("n3: not settled"), "\(result)")
      try expect(Self.old, in: cluster)
      #expect(try apply("--yes", "--force", in: cluster).status.isSuccess)
      try expect(file, in: cluster)

      try cluster["n2"].write(Self.old, toRun: Self.draft)
      let repair = try apply("--yes", in: cluster)
      #expect(repair.status.isSuccess, "\(repair)")
      try expect(Self.old, in: cluster)
    }
  }
}
