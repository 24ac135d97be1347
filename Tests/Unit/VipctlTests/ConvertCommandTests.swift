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

  @Test("The output is private, although everyone can read the input", arguments: ["000", "022", "077"])
  func mode(umask: String) async throws {
    let run = try await run("umask \(umask)", Self.convert + " --output vipd.yaml", "stat --format %a vipd.yaml")
    #expect(run.output == "600\n", "\(run.errors)")
    #expect(run.errors.contains("vipd.yaml has mode 600"))
  }

  @Test("A list in --address drops no host")
  func addressList() async throws {
    let run = try await run(
      #""$0" convert a=in/main.conf b=in/main.conf --address a=10.0.10.31/24,b=10.0.10.32/24,c=10.0.10.33"#)
    #expect(run.output.contains("10.0.10.32") && run.output.contains("10.0.10.33"), "\(run.errors)")
  }

  @Test(
    "What keepalived ignores or cannot read is named, and causes no needless advice",
    arguments: [
      ("s|/24|/255.255.255.0|", "takes no netmask"), ("s|priority 100|&\\n advert_int 2s|", "takes no unit"),
      ("s|priority 100|&\\n static_routes {\\n 0.0.0.0/0 via 10.0.10.1\\n }|", "belongs elsewhere"),
      ("s|priority 100|&\\n authentication {\\n auth_type PASS\\n }|", "cluster key"),
      ("s|include more.conf|&\\ninclude {.,missing}/*.more|", "in/missing/: no such directory"),
    ])
  func typedValue(edit: String, message: String) async throws {
    let errors = try await run("sed -i '\(edit)' in/main.conf", Self.convert).errors
    #expect(errors.contains(message) && !errors.contains("stop keepalived on all hosts"), "\(errors)")
  }

  // MARK: Refusals and their advice

  @Test(
    "Files that may not be the host's are refused, and the advised edit gives each host its own",
    arguments: [
      ("rm -r b/conf.d", "b/conf.d/: no such directory (copy it", "cp -r host-b/conf.d b"),
      (
        "ln -sf $PWD/host-b/conf.d/more.conf b/conf.d", "in place of the link",
        "cp --remove-destination host-b/conf.d/more.conf b/conf.d"
      ),
      ("rm -r b/conf.d; ln -s ../host-b/conf.d b", "in place of the link", "rm b/conf.d; cp -r host-b/conf.d b"),
      ("ln -sf ../in/main.conf b", "in place of the link", "cp --remove-destination host-b/main.conf b"),
      ("sed -i 's|conf.d|../host-b/&|' b/main.conf", "a path without `..`", "sed -i 's|../host-b/||' b/main.conf"),
      ("cp b/main.conf in/b.conf; b=in/b.conf", "into a directory of its own", "b=b/main.conf"),
      (
        "sed -i 's|conf.d|/usr/local/etc/keepalived/&|' b/main.conf", "make the include relative",
        "sed -i 's|/usr/local/etc/keepalived/||' b/main.conf"
      ),
      ("chmod +x b/conf.d/more.conf", "run `chmod a-x`", "chmod a-x b/conf.d/more.conf"),
      (#"sed -i 's|conf.d.*|"&"|' b/main.conf"#, "remove the quotes", #"sed -i 's|"||g' b/main.conf"#),
      (
        "echo 'pkill -f \"keepalived\"' >>b/check.sh", "replace it with `exit 1`",
        "sed -i 's|pkill.*|exit 1|' b/check.sh"
      ),
      // A link within the copy is fine.
      ("rm -r b/conf.d", "no such directory", "cp -r host-b/conf.d b/all; ln -s all b/conf.d"),
    ])
  func advice(fault: String, advice: String, edit: String) async throws {
    let convert = Self.convert.replacing("b=in/main.conf", with: "b=$b")
    let run = try await run(
      "mkdir in/conf.d; mv in/more.conf in/conf.d; sed -i 's|more.conf|conf.d/*.conf|' in/main.conf",
      "cp -r in host-b; sed -i s/secret/other/ host-b/conf.d/more.conf; cp -r host-b b; b=b/main.conf",
      fault, convert + " || echo status $?", edit, convert)
    #expect(run.output.hasPrefix("status 1\n") && run.errors.contains(advice), "\(run.errors)")
    #expect(run.code == 0 && run.output.contains("-psecret") && run.output.contains("-pother"), "\(run.errors)")
  }

  @Test("A check is refused if a script that it calls stops keepalived", arguments: ["keepalived", "mysqld"])
  func calledScript(service: String) async throws {
    let run = try await run(
      "echo 'pgrep x || /etc/keepalived/stop.sh' >>in/check.sh; echo 'systemctl stop \(service)' >in/stop.sh",
      Self.convert)
    #expect(run.code == (service == "keepalived" ? 1 : 0), "\(run.errors)")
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
      ("conf.d/*.conf", "mkdir in/empty; echo 'include empty/*' >>in/main.conf"),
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

  @Test("There is no note about the mode without --output")
  func standardOutput() async throws {
    let run = try await run(Self.convert)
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
