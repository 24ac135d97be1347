import Connections
import ControlAPI
import HostTools
import Repository
import TestTraits
import Testing

@testable import Configuration
@testable import Daemon
@testable import HealthChecks
@testable import Status

/// The limits of reference/Limits.md, with the real vipctl under a cap on memory and CPU time.
@Suite(.timeLimit(.minutes(5)), .usesRealTime) struct LimitTests {
  /// Shell functions. `cluster ROUTERS ADDRESSES ROUTES HOOKS NODE_ADDRESSES` prints a file with these totals, and
  /// `instances ADDRESSES ROUTES` a keepalived.conf.
  private static let functions: String = #"""
    vipctl() { prlimit --data=1073741824 --cpu=60 "$0" "$@"; }
    convert() { vipctl convert a="$1" b="${2:-$1}" --address a=10.0.0.1 --address b=10.0.0.2; }
    # Every $1-th of $3 entries, from number $2, each in the format $4 with two bytes of its number.
    share() { for k in $(seq $2 $1 $3); do printf "$4" $((k / 200 + 1)) $((k % 200 + 1)); done; }
    cluster() {
      echo "cluster: c
    nodes: [{name: a, address: [$(share 1 1 $5 '10.9.%d.%d,')]}, {name: b, address: 10.9.0.1}]
    virtual_routers:"
      for r in $(seq $1); do
        echo "- {name: r$r, vrid: $r, addresses: [$(share $1 $r $2 '10.0.%d.%d/24,')],
          routes: [$(share $1 $r $3 '{to: 11.%d.%d.0/24, via: 10.9.0.9},')],
          notify: [$(share $1 $r $4 '[/bin/true, a%d-%d],')]}"
      done
    }
    instances() {
      for r in $(seq 10); do
        printf 'vrrp_instance r%d {\ninterface eth0\nvirtual_router_id %d\nvirtual_ipaddress {\n' $r $r
        share 10 $r $1 '10.0.%d.%d/16\n'
        printf '}\nvirtual_routes {\n'
        share 10 $r $2 '11.%d.%d.0/24 via 10.0.0.9\n'
        printf '}\n}\n'
      done
    }
    instances 10 0 >k
    """#

  private func run(_ lines: String) async throws -> RunResult {
    let directory = #"work=$(mktemp -d /tmp/vipctl-XXXXXX); trap 'rm -r $work' EXIT; cd $work"#
    let script = [directory, Self.functions, lines].joined(separator: "\n")
    return try await runProgram("/bin/sh", ["-ec", script, vipctlPath], environment: ["PATH=/usr/bin:/bin"])
  }

  @Test("A cluster file at all limits is accepted, and its warnings are cut")
  func fullFile() async throws {
    let run = try await run("cluster 10 2000 2000 4000 512 >c; vipctl check c")
    #expect(run.code == 0, "\(run.output.prefix(500))")
    #expect(run.output.contains("warning: only 100 of the warnings are shown"))
    #expect(run.output.utf8.count < 200_000 && !run.output.contains("without details"))
  }

  @Test(
    "One entry more is refused",
    arguments: [
      ("2001 0 0 1", "'addresses' has 2001 entries in all virtual routers together, but only 2000 are allowed"),
      ("10 2001 0 1", "'routes' has 2001 entries in all"), ("10 0 4001 1", "'notify' has 4001 entries in all"),
      ("10 0 0 513", "'address' has 513 entries, but only 512 are allowed"),
    ])
  func overfullFile(totals: String, message: String) async throws {
    let run = try await run("cluster 10 \(totals) >c; vipctl check c")
    #expect(run.code == 1 && run.output.contains(message), "\(run.output.prefix(500))")
  }

  @Test("The summary of a large cluster is short, and names every virtual router")
  func summary() async throws {
    let run = try await run(
      """
      (echo 'cluster: c'; echo nodes:; for n in $(seq 10); do echo "- {name: n$n, address: 10.0.0.$n}"; done
      echo trackers:; for t in $(seq 10); do echo "  t$t: {tcp: $t, weight: 0}"; done; echo virtual_routers:
      for r in $(seq 255); do echo "- {name: r$r, vrid: $r, addresses: 10.0.1.$r/16, track: [$(seq -s, -f t%g 10)]}"; done
      ) >c; vipctl check c
      """)
    #expect(run.code == 0 && run.output.utf8.count < 2 * SizeLimits.summaryBytes, "\(run.output.prefix(500))")
    #expect(run.output.contains("without details") && run.output.contains("virtual router r255: 10.0.1.255/16\n"))
  }

  @Test(
    "convert accepts large inputs, and the shell's pipe",
    arguments: [
      "instances 2000 2000 >k; convert k", "cat k | convert /dev/stdin k",
      "cp k big; yes \"# $(seq -s ' ' 17)\" | head -n 190000 >>big; convert big k",
      "cp k big; echo '~SEQ(N, 20000) option$N' >>big; convert big k",
      "cp k big; touch empty; yes 'include empty' | head -n 5000 >>big; convert big k",
    ])
  func largeConversion(lines: String) async throws {
    let run = try await run(lines)
    #expect(run.code == 0 && run.output.contains("name: r10\n"), "\(run.errors.prefix(500))")
  }

  @Test(
    "convert refuses what is too large or endless, in a few lines",
    arguments: [
      ("rm k; ln -s /dev/zero k", "k: larger than 8 MiB"), ("truncate -s 100G k", "k: larger than 8 MiB"),
      ("rm k; mkfifo k", "k: a named pipe"), ("yes '' | head -n 200001 >k", "more than 200000 lines"),
      ("instances 2001 0 >k", "2001 virtual addresses, but only 2000"), ("instances 10 2001 >k", "2001 routes"),
      ("echo '~SEQ(N, 991) vrrp_script s$N' >>k", "1001 instances, groups, and trackers"),
      ("echo '~SEQ(A, 9999) ~SEQ(B, 9999) ~SEQ(C, 2000000000)' >>k", "more than 200000 lines"),
      (#"printf '$A=$A \\\n$A\n$A\n' >>k"#, "a parameter refers to itself"),
      ("echo '~SEQ(N, 246) vrrp_instance s$N' >>k", "256 instances, but only 255"),
      (#"printf 'vrrp_instance s {\nunicast_peer {\n~SEQ(N, 33) 10.0.0.$N\n}}' >>k"#, "33 peers"),
      (#"printf 'vrrp_instance s {\ntrack_interface {\n~SEQ(N, 1001) e$N\n}}' >>k"#, "1001 tracked names"),
      ("yes 'a {' | head -n 100000 >k", "nested more than 32 levels"),
      ("for n in $(seq 30); do echo 'include i*' >i$n; done; echo 'include i*' >>k", "more than 5000 files"),
      ("echo include $(printf '{a,b}%.0s' $(seq 99)) >>k", "more than 5000 files"),
      ("yes \"# $(seq -s ' ' 99)\" | head -c 1M >i; echo '~SEQ(N, 99) include i' >>k", "more than 8 MiB"),
    ])
  func refusedConversion(change: String, message: String) async throws {
    let run = try await run("cp k good; \(change); convert k good")
    #expect(run.code == 1 && run.errors.contains(message), "\(run.errors.prefix(500))")
    #expect(run.errors.utf8.count < 5000)
  }

  @Test("The table has the numbers that the programs use")
  func table() throws {
    let control = ControlLimits()
    let limits: [String: Int] = [
      "Cluster file": ClusterFile.maxSize, "Expansion of all aliases": YAMLParser.maxAliasBytes,
      "Nodes": SizeLimits.nodes, "Nodes without explicit priorities": PriorityRules.maxImplicitPriorities,
      "Addresses of one node": SizeLimits.addressesOfNode, "Trackers": SizeLimits.trackers,
      "Virtual routers": SizeLimits.virtualRouters, "Virtual addresses in all": SizeLimits.virtualAddresses,
      "Routes in all": SizeLimits.routes, "Hooks in all": SizeLimits.hooks, "Alerts": SizeLimits.alerts,
      "Errors, and warnings, per file": SizeLimits.diagnostics,
      "`check`: details of virtual routers": SizeLimits.summaryBytes,
      "`convert`: text per host, with includes and expansions": SizeLimits.keepalivedBytes,
      "`convert`: lines per host, likewise": SizeLimits.keepalivedLines,
      "`convert`: included files per host": SizeLimits.keepalivedIncludes,
      "`convert`: one included file": SmallFile.maxTextSize,
      "`convert`: instances, groups, and trackers per host": SizeLimits.keepalivedBlocks,
      "`convert`: nesting of blocks, includes, or replacements": SizeLimits.keepalivedDepth,
      "Problems that a node reports to peers": NodeReport.maxProblems,
      "Connections that a node lists": Connections.capacity, "Script output": OutputTail.limit,
      "HTTP API: connections per listener": control.connections,
      "HTTP API: event streams per listener": control.eventStreams, "HTTP API: request header": control.headerSize,
      "HTTP API: request body": control.bodySize, "HTTP API: input per connection": control.inputSize,
      "Event to `vipctl`": ServerSentEventParser.maxEventSize,
    ]
    let page = try #require(SmallFile.text(Repository.root + "/Packaging/Documentation/reference/Limits.md"))
    let rows = page.split(separator: "\n").map { $0.split(separator: " | ") }
    for (name, limit) in limits {
      let value = try #require(rows.first { $0[0] == "| \(name)" }, "\(name)")[1]
      let unit = ["KiB": 1 << 10, "MiB": 1 << 20][String(value.suffix(3)), default: 1]
      #expect(Int(value.filter(\.isNumber)) == limit / unit, "\(name)")
    }
  }
}
