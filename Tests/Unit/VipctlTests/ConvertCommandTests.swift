import TestTraits
import Testing
import TextOutput

/// `vipctl convert` as an admin runs it. KeepalivedConversionTests checks the contents of its result.
@Suite(.timeLimit(.minutes(2)), .usesRealTime) struct ConvertCommandTests {
  /// Creates `in/main.conf`, and the included file and the script that it names.
  private static let setUp = """
    mkdir in
    echo 'vrrp_script db {
      script "/etc/keepalived/check.sh -psecret"
    }' >in/more.conf
    printf '#!/bin/sh\\npgrep mysqld\\n' >in/check.sh
    echo 'include more.conf
    vrrp_instance VI_1 {
      interface eth0
      virtual_router_id 51
      priority 100
      virtual_ipaddress {
        10.0.10.39/24
      }
      track_script {
        db
      }
    }' >in/main.conf
    """
  private static let convert =
    #""$0" convert a=in/main.conf b=in/main.conf --address a=10.0.10.31 --address b=10.0.10.32"#

  /// Runs lines for the shell in a directory that has the files, with vipctl as `$0`.
  private func run(_ lines: String...) async throws -> RunResult {
    let directory = #"umask 022; work=$(mktemp -d /tmp/vipctl-XXXXXX); trap 'rm -r $work' EXIT; cd $work; chmod 755 ."#
    let script = ([directory, Self.setUp] + lines).joined(separator: "\n")
    return try await runProgram("/bin/sh", ["-ec", script, vipctlPath], environment: ["PATH=/usr/bin:/bin"])
  }

  private func expectOutput(after change: String, isPrivateBecause cause: String?) async throws {
    let run = try await run(change, Self.convert + " --output vipd.yaml", "stat --format %a vipd.yaml")
    let notes = run.errors.split(separator: "\n").filter { $0.contains("mode 600") }
    #expect(run.output == (cause == nil ? "644\n" : "600\n"), "\(run.errors)")
    #expect(notes.count == (cause == nil ? 0 : 1))
    if let cause { #expect(notes.allSatisfy { $0.contains(cause) && $0.contains("chown root:vipd") }) }
  }

  @Test(
    "The output is private if any input is, or if it has `signing`",
    arguments: [
      ("true", nil), ("touch in/unread; chmod 600 in/unread", nil), ("rm in/check.sh", nil),
      ("chmod 600 in/main.conf", "in/main.conf"), ("chmod 640 in/more.conf", "in/more.conf"),
      ("chmod 700 in/check.sh", "in/check.sh"),
      ("mv in/more.conf in/real; chmod 600 in/real; ln -s real in/more.conf", "in/more.conf"),
      (#"sed -i 's|priority 100|&\nauth_hmac {\nkey 1 file:/etc/key\nactive_key 1\n}|' in/main.conf"#, "`signing`"),
    ] as [(String, String?)])
  func mode(change: String, cause: String?) async throws {
    try await expectOutput(after: change, isPrivateBecause: cause)
  }

  @Test(
    "A file below a private directory is private", .needsRoot,
    arguments: [
      "chmod 700 in", "chmod 700 .; mkdir below; mv in below; cd below", "chown nobody in; chmod 700 in",
      "chown :$(id -g nobody) in; chmod 750 in",
    ])
  func privateDirectory(change: String) async throws {
    try await expectOutput(after: change, isPrivateBecause: "in/main.conf")
  }

  // MARK: Included files

  /// Replaces `in/more.conf` by `in/conf.d/more.conf`, and runs `convert` as a user who cannot read every file.
  private func convert(including pattern: String, after change: String) async throws -> RunResult {
    try await run(
      "mkdir in/conf.d; mv in/more.conf in/conf.d; chmod 777 .", "sed -i 's|more.conf|\(pattern)|' in/main.conf",
      change,
      // Another user may not reach the build directory, but can execute an open file.
      #"exec 3<"$0"; [ $(id -u) != 0 ] || user='setpriv --reuid 65534 --regid 65534 --clear-groups'"#,
      "$user " + Self.convert.replacing(#""$0""#, with: "/proc/self/fd/3") + " --output vipd.yaml || echo status $?",
      "chmod -R u+rwx in; ls")
  }

  @Test(
    "Whatever an include reaches must be readable in full",
    arguments: [
      ("conf.d/*.conf", "touch in/conf.d/db.conf; chmod 0 in/conf.d/db.conf", "in/conf.d/db.conf: permission denied"),
      ("conf.d/more.conf", "chmod 0 in/conf.d/more.conf", "in/conf.d/more.conf: permission denied"),
      ("/etc/keepalived/conf.d/*.conf", "chmod 0 in/conf.d", "in/conf.d: permission denied"),
      ("conf.d/*.conf", "chmod 111 in/conf.d", "in/conf.d: permission denied"),
      ("conf.d/*.conf", "chmod 444 in/conf.d", "in/conf.d: permission denied"),
      ("conf.d/more.conf", "chmod 0 in/conf.d", "in/conf.d: permission denied"),
      ("*/more.conf", "mkdir -m 0 in/db.d", "in/db.d: permission denied"),
      ("{conf.d,db.d}/*.conf", "mkdir -m 0 in/db.d", "in/db.d: permission denied"),
      ("{conf.d/*.conf,db.d/*.conf}", "mkdir -m 0 in/db.d", "in/db.d: permission denied"),
      ("conf.d/*.conf", "ln -s gone in/conf.d/db.conf", "in/conf.d/db.conf: no such file or directory"),
      ("conf.d/*.conf", "mkfifo in/conf.d/db.conf", "in/conf.d/db.conf: not a regular file"),
      ("conf.d/*.conf", "truncate --size 1048577 in/conf.d/db.conf", "in/conf.d/db.conf: larger than 1 MiB"),
      ("conf.d", "true", "in/conf.d: is a directory"),
    ])
  func unreadableInclude(pattern: String, change: String, failure: String) async throws {
    let run = try await convert(including: pattern, after: change)
    #expect(run.output == "status 1\nin\n", "\(run.errors)")
    #expect(run.errors.contains("error: cannot include \(failure)\n") && !run.errors.contains("no such file (copy"))
  }

  @Test(
    "What an include does not need to read is no error",
    arguments: [
      ("conf.d/*", "mkdir in/conf.d/old"), ("conf.d/*", "mkdir -m 0 in/conf.d/old"), ("*/more.conf", "mkdir in/empty"),
      ("conf.d/*.conf", "touch in/conf.d/db.bak; chmod 0 in/conf.d/db.bak"),
      ("conf.d/more.conf", "chmod 111 in/conf.d"),
      ("conf.d/*.conf", "mkdir in/empty; printf 'include empty/*\\ninclude missing/*\\n' >>in/main.conf"),
    ])
  func readableInclude(pattern: String, change: String) async throws {
    let run = try await convert(including: pattern, after: change)
    #expect(run.output == "in\nvipd.yaml\n", "\(run.errors)")
  }

  @Test("In an included file, and in a parameter, ${_PWD} is that file's directory", arguments: ["in", "$PWD/in"])
  func directoryParameter(main: String) async throws {
    let run = try await run(
      "mkdir in/sub; mv in/more.conf in/sub/db.conf; echo 'include ${_PWD}/sub/more.conf' >in/more.conf",
      "echo '$HERE=${_PWD}\ninclude ${HERE}/db.conf' >in/sub/more.conf",
      Self.convert.replacing("=in/", with: "=\(main)/"))
    #expect(run.code == 0 && run.output.contains("-psecret"), "\(run.errors)")
  }

  @Test("The name of the main file's directory is no pattern")
  func directoryWithWildcards() async throws {
    let run = try await run("mv in 'in[1]{a,b}'", Self.convert.replacing("in/", with: "'in[1]{a,b}'/"))
    #expect(run.code == 0 && run.output.contains("-psecret"), "\(run.errors)")
  }

  @Test(
    "For a script in an included file, /etc/keepalived is the main file's directory",
    arguments: [
      ("/etc/keepalived/c.sh", "in/c.sh", true), ("/etc/keepalived/conf.d/c.sh", "in/conf.d/c.sh", true),
      ("/opt/c.sh", "in/c.sh", true), ("/opt/c.sh", "in/conf.d/c.sh", true),
      ("/etc/keepalived/c.sh", "in/conf.d/c.sh", false), ("/opt/etc/keepalived/c.sh", "in/conf.d/c.sh", false),
      ("/usr/local/keepalived/etc/keepalived/bin/c.sh", "in/bin/c.sh", true),
    ])
  func copyOfScript(path: String, copy: String, isFound: Bool) async throws {
    let run = try await convert(
      including: "conf.d/*.conf",
      after: """
        sed -i 's|/etc/keepalived/check.sh|\(path)|' in/conf.d/more.conf
        mkdir in/bin
        printf '#!/bin/sh\\npgrep nginx || systemctl stop keepalived\\n' >\(copy)
        """)
    #expect(run.output.hasPrefix("status 1") == isFound, "\(run.errors)")
    #expect(run.errors.contains("save the result beside in/main.conf") == isFound)
  }

  @Test(
    "A script that cannot be read gets a warning",
    arguments: [
      ("chmod 111 in/check.sh", "in/check.sh"),
      ("mkdir -m 0 in/bin; sed -i 's|check.sh|bin/db.sh|' in/conf.d/more.conf", "in/bin/db.sh"),
      ("chmod 0 in/check.sh; sed -i 's|/etc|/bin/sh &|' in/conf.d/more.conf", "in/check.sh"),
      ("true", nil), ("rm in/check.sh", nil), ("sed -i 's|-psecret|/etc /dev/null|' in/conf.d/more.conf", nil),
    ] as [(String, String?)])
  func unreadableScript(change: String, path: String?) async throws {
    let run = try await convert(including: "conf.d/*.conf", after: change)
    let warnings = run.errors.matches(of: /warning: (\S+) was not examined: ([a-z ]+) \(/).map { "\($0.1): \($0.2)" }
    #expect(run.output == "in\nvipd.yaml\n", "\(run.errors)")
    #expect(warnings == (path.map { ["\($0): permission denied"] } ?? []))
  }

  @Test("A write that fails halfway reports its cause, and leaves no file")
  func shortWrite() async throws {
    let run = try await run("prlimit --fsize=10 \(Self.convert) --output vipd.yaml || echo status $?", "ls")
    #expect(run.output == "status 1\nin\n")
    #expect(run.errors.hasSuffix("vipd.yaml: file too large\n"))
  }

  @Test("A strict umask applies to the output")
  func strictUmask() async throws {
    let run = try await run("umask 077", Self.convert + " --output vipd.yaml", "stat --format %a vipd.yaml")
    #expect(run.output == "600\n")
  }

  @Test("There is no note about the mode without --output")
  func standardOutput() async throws {
    let run = try await run("chmod 600 in/main.conf", Self.convert)
    #expect(run.output.contains("-psecret") && !run.errors.contains("mode 600"))
  }

  @Test("A finding keeps its own line breaks")
  func lineBreaks() async throws {
    let run = try await run(#"printf 'virtual_server 10.0.10.39 80 {\n}\n' >>in/main.conf"#, Self.convert)
    #expect(run.errors.contains(/\n *1\. remove the vrrp_instance/))
  }

  @Test("A file's terminal escapes are printed neither in findings nor in the request for addresses")
  func printsNoEscapes() async throws {
    let escape = #"$(printf '\033]0;x\007')"#
    let findings = try await run("echo \"unknown\(escape)\" >>in/main.conf", Self.convert)
    let request = try await run(
      "sed -i \"s/eth0/eth\(escape)/\" in/main.conf", #""$0" convert a=in/main.conf b=in/main.conf"#)
    #expect(findings.errors.contains("unknown ]0;x") && request.errors.contains("placeholders in:\nvipctl convert"))
    for output in [findings.errors, findings.output, request.errors] {
      #expect(output.split(separator: "\n").allSatisfy { printable(String($0)) == $0 })
    }
  }
}
