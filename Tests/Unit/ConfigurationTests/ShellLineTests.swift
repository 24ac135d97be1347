import Testing

@testable import Configuration

/// The command lines with `shell: true` that pass without their service, and similar ones that work.
struct ShellLineTests {
  @Test(
    "A line that cannot notice a dead service is an error with its cure",
    arguments: [
      ("curl -f http://127.0.0.1/ &>/dev/null", "2>&1"), ("if nc -z ::1 80&>> /tmp/log; then exit; fi", "2>&1"),
      ("ps aux | grep nginx", "[n]ginx"), ("/bin/ps -ef|grep -q 'nginx: master' >/dev/null 2>&1 || exit 1", "[n]ginx"),
      ("cd /\nif ps ax | egrep -i \"nginx\"; then exit 0; fi; exit 1", "[n]ginx"),
      ("[ $(ps -eo pid,args | grep nginx | wc -l) -gt 0 ]", "[n]ginx"),
      ("[ -n \"$(ps auxww | grep app.py)\" ]", "[n]ginx"),
      ("ps -aux |\n grep --color -e nginx", "[n]ginx"), ("ps aux | grep -E 'nginx.*master|httpd'", "[n]ginx"),
      ("timeout 2 pgrep -f nginx", "'timeout'"),
    ])
  func blind(line: String, cure: String) {
    let diagnostics = parse(line).diagnostics
    #expect(diagnostics.map(\.severity) == [.error] && diagnostics.first?.line == 6)
    #expect(diagnostics.first?.hint?.contains(cure) == true)
  }

  @Test(
    "A line that works is accepted",
    arguments: [
      "pgrep -f nginx", "timeout 2 pgrep -x nginx", "timeout 2 pgrep -f '[n]ginx'", "ps aux | grep '[n]ginx'",
      "ps aux | grep [n]ginx", #"ps aux | grep ngin\x"#, "ps aux | grep -v grep | grep nginx",
      "ps aux | grep nginx | grep -v grep", "ps aux | grep nginx | grep master", "ps aux | grep ^www-data",
      "ps -e | grep nginx", "ps axc | grep nginx", "ps -eo comm | grep nginx", "ps -fC nginx | grep master",
      "ps -fu www-data | grep nginx", "docker ps -a | grep nginx", "curl -f 'http://127.0.0.1/?a&>b' >/dev/null 2>&1",
      "bash -c 'curl -f 127.0.0.1 &>/dev/null'", "bash -c \"curl -f 127.0.0.1 &>/dev/null\"", "true # not &>/dev/null",
      "[ $(ps aux | grep -c nginx) -gt 1 ]", "n=$(ps -ef | grep nginx | wc -l); [ $n -ge 2 ]",
      "ps -funginx | grep master",
      "[ \"$(bash -c 'curl x &>/dev/null; echo $?')\" = 0 ]",
      "bash <<END\ncurl -f 127.0.0.1 &>/dev/null\nEND",
    ])
  func sound(line: String) { #expect(parse(line).diagnostics == []) }

  @Test(
    "A list has the same mistakes",
    arguments: ["[/bin/sh, -c, 'false &>/dev/null']", "[/usr/bin/timeout, '2', pgrep, -f, nginx]"])
  func list(command: String) {
    let text = clusterFile(trackers: "trackers:\n  docker: {script: \(command)}")
    #expect(ClusterFile.parse(text: text, fileName: "f").diagnostics.map(\.severity) == [.error])
  }

  private func parse(_ line: String) -> ClusterFile.Outcome {
    let trackers = "trackers:\n  docker: {script: \(line.yaml), shell: true}"
    return ClusterFile.parse(text: clusterFile(trackers: trackers), fileName: "f")
  }
}
