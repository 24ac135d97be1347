import Configuration
import ControlAPI
import Glibc
import Status
import TextOutput

/// The steps that `vipctl apply` takes on one node. Each is a short script around another command of vipctl.
struct NodeAccess: Sendable {
  private static let lock: String = "/run/vipd-apply.lock"

  /// Takes or renews the node's lock, which names the node and the process of its owner, and lasts for an hour.
  ///
  /// A run locks its own node first, where /proc shows whether an earlier run has died. So on the other nodes, a lock
  /// from the same node is a leftover. flock makes a rollback wait for a step whose connection was lost.
  private static let locking: String = """
    exec 9<"${file%/*}"; flock 9;
    if [ -n "$(find \(lock) -mmin -60 2>/dev/null)" ] && read -r node pid <\(lock) && [ "$node $pid" != "$owner" ];
    then is_live=; [ "$node" = "${owner% *}" ] || is_live=yes;
    if [ "$is_local" = true ] && [ -e "/proc/$pid" ]; then is_live=yes; fi;
    if [ -n "$is_live" ]; then
    echo "another vipctl apply is running on $node (if it has died, remove \(lock) on each node)" >&2; exit 1; fi; fi;
    echo "$owner" >\(lock);
    """

  var shell: RootShell
  /// The path of the node's cluster file.
  var path: String
  /// The name of the node on which `apply` runs.
  var origin: String = ""
  /// The running vipd's control socket, which a new file may no longer name. Nil for vipctl's default.
  var socket: String?

  /// What the host has now. Changes nothing.
  func inspect() async throws -> HostState {
    let output = try await run(
      #"""
      command -v vipctl >/dev/null || { echo "vipd is not installed (install the package there)" >&2; exit 1; };
      ip -o address 2>/dev/null || hostname -I; printf '\0'; vipctl status --json --timeout 10s || true; printf '\0';
      [ ! -e "${file%/*}/key" ] || printf key; printf '\0'; [ ! -e "$file" ] || { printf '\0'; cat "$file"; }
      """#)
    let parts = output.split(separator: 0, maxSplits: 4, omittingEmptySubsequences: false)
    guard parts.count >= 4 else { throw CommandFailure("the login does not run commands") }
    let words = String(decoding: parts[0], as: UTF8.self).split { $0.isWhitespace || $0 == "/" }
    return HostState(
      addresses: Set(words.map(String.init)),
      status: parts[1].isEmpty ? nil : try JSON.decode(NodeStatus.self, from: parts[1]), hasKey: !parts[2].isEmpty,
      file: parts.count > 4 ? Array(parts[4]) : nil)
  }

  /// Puts the contents beside the cluster file, with that file's owner and permissions.
  func stage(_ contents: [UInt8]) async throws {
    try await run(
      Self.locking + #"""
        umask 077; rm -f "$file.staged"; if [ -e "$file" ]; then cp --preserve=all "$file" "$file.staged";
        else install -o root -g vipd -m 640 /dev/null "$file.staged"; fi; cat >"$file.staged"
        """#, input: contents)
  }

  /// What a reload of the staged file would do.
  func plan() async throws -> ReloadPlan {
    let output = try await run(#"plan=$(vipctl reload --dry-run --staged --json) || [ -n "$plan" ]; printf %s "$plan""#)
    guard let failure = try? JSON.decode(ControlFailure.self, from: output) else {
      return try JSON.decode(ReloadPlan.self, from: output)
    }
    throw CommandFailure(failure.error)
  }

  /// Checks the staged file on a node where vipd does not run.
  func check() async throws { try await run(#"vipctl check "$file.staged" >&2"#) }

  /// Replaces the cluster file, or the target of its link, with the staged file in one step. The replaced file
  /// is kept beside it, so that a later run can still roll back if this one is killed.
  func install() async throws {
    try await run(
      Self.locking + #"""
        umask 077; real=$(readlink -f "$file"); trap 'rm -f "$real.applying"' EXIT;
        if [ -e "$real" ] && [ "$(cksum <"$real")" != "$(cksum <"$file.staged")" ];
        then cp --preserve=all --remove-destination "$real" "$file.previous"; fi;
        cp --preserve=all --remove-destination "$file.staged" "$real.applying"; sync "$real.applying";
        mv "$real.applying" "$real"
        """#)
  }

  func reload(force: Bool) async throws { try await run(Self.locking + "vipctl reload" + (force ? " --force" : "")) }

  /// The file that ``install()`` has last replaced; empty if there is none.
  func previousFile() async throws -> [UInt8] { try await run(#"[ ! -e "$file.previous" ] || cat "$file.previous""#) }

  func removePreviousFile() async throws { try await run(#"rm -f "$file.previous""#) }

  func removeFile() async throws { try await run(Self.locking + #"rm -f "$file""#) }

  /// Throws what `vipctl wait` still waits for.
  func requireReadiness() async throws { try await run("vipctl wait --timeout 5s >/dev/null") }

  /// Removes the staged file and the lock, unless they belong to another run.
  func release() async throws {
    try await run(#"[ "$(cat \#(Self.lock) 2>/dev/null)" != "$owner" ] || rm -f "$file.staged" \#(Self.lock)"#)
  }

  @discardableResult
  private func run(_ script: String, input: [UInt8] = []) async throws -> [UInt8] {
    var variables = ["file=\(path)", "owner=\(origin) \(getpid())", "is_local=\(shell.host == nil)"]
    if let socket { variables.append("VIPD_SOCKET=\(socket)") }
    return try await shell.run(script, variables: variables, input: input)
  }
}
