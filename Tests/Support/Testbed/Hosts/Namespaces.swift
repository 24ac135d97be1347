import CLinux
import Glibc
import HostTools
import Synchronization

/// The namespaces of one host: network, processes, mounts, host name, and System V IPC.
///
/// Threads of this process join them. A program that such a thread starts is in them from its first instruction. It is
/// a child of this process, so signals reach it and its exit status is known.
public final class Namespaces: Sendable {
  private static let all = CLONE_NEWNET | CLONE_NEWPID | CLONE_NEWNS | CLONE_NEWUTS | CLONE_NEWIPC

  /// Has the process ID 1 there. When it ends, the kernel kills all others, even frozen ones.
  public let first: NodeProcess
  /// The first process ends when this is closed. The kernel closes it if this process is killed.
  private let control: Descriptor
  /// Keeps the network namespace, even without processes.
  private let network: Descriptor

  /// - Parameter runDirectory: becomes `/run` there.
  init(hostName: String, runDirectory: String) throws(TestbedError) {
    let subject = "cannot make the namespaces of \(hostName)"
    var ends: [Int32] = [-1, -1]
    _ = socketpair(AF_UNIX, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0, &ends)
    control = try Descriptor(ends[0], for: subject)
    let input = try Descriptor(ends[1], for: subject)
    let output = try Descriptor(open("/dev/null", O_WRONLY | O_CLOEXEC), for: subject)
    // If the first process ignores SIGCHLD, the kernel reaps orphans.
    let waiting = ["--ignore-signal=CHLD", "cat"]
    let process = try onThread(subject) {
      unshare(Self.all) == 0 ? sethostname(hostName, hostName.utf8.count) : -1
    } run: { () throws(TestbedError) in
      try execute("env", waiting, environment: [:], input: input, output: output)
    }
    first = try NodeProcess(name: "cat on \(hostName)", process: process, output: output)
    network = try Descriptor(open("/proc/\(process)/ns/net", O_RDONLY | O_CLOEXEC), for: subject)
    try start("sh", ["-c", Self.setUp, "sh", runDirectory]).result().requireSuccess(subject)
  }

  private static let setUp = """
    set -e
    mount -n --make-rprivate /
    mount -n --bind "$1" /run
    mount -n -t proc proc /proc
    # The tests put scripts into /run, which Debian and Ubuntu mount with noexec.
    mount -n -o remount,bind,exec /run
    # A new namespace copies the machine's IPv4 settings. Restore the kernel's defaults.
    for setting in forwarding rp_filter proxy_arp arp_accept arp_announce arp_filter arp_ignore arp_notify; do
      for scope in all default; do echo 0 >"/proc/sys/net/ipv4/conf/$scope/$setting"; done
    done
    # Duplicate address detection is on, as on any host, but begins without its random delay.
    for setting in default/router_solicitation_delay default/accept_ra; do
      [ ! -e "/proc/sys/net/ipv6/conf/$setting" ] || echo 0 >"/proc/sys/net/ipv6/conf/$setting"
    done
    """

  /// Starts a program and returns immediately.
  ///
  /// - Parameter onlyNetwork: whether it joins the network namespace only.
  public func start(
    _ program: String, _ arguments: [String], environment: [String: String] = [:], input: String = "",
    onlyNetwork: Bool = false, name: String? = nil
  ) throws(TestbedError) -> NodeProcess {
    // Files in memory, because a pipe holds only 64 KiB.
    let standardInput = try Descriptor(
      input.isEmpty ? open("/dev/null", O_RDONLY | O_CLOEXEC) : clinux_file_in_memory(input, input.utf8.count),
      for: program)
    let output = try Descriptor(clinux_file_in_memory("", 0), for: program)
    // Programs that open /dev/stdout again also write at the end.
    _ = fcntl(output.number, F_SETFL, O_APPEND)
    let kinds = onlyNetwork ? CLONE_NEWNET : Self.all
    let process = try onThread("cannot enter the namespaces") { [first] in
      // A thread that shares its working directory with others cannot change its mounts.
      unshare(CLONE_FS) == 0 ? setns(first.descriptor.number, kinds) : -1
    } run: { () throws(TestbedError) in
      try execute(program, arguments, environment: environment, input: standardInput, output: output)
    }
    return try NodeProcess(name: name ?? program, process: process, output: output)
  }

  /// Runs `body` on a thread in the network namespace, and returns its result.
  public func inNetwork<Value: Sendable>(_ body: @escaping @Sendable () -> Value) throws(TestbedError) -> Value {
    try onThread("cannot enter a network namespace", entering: enterNetwork, run: body)
  }

  /// Moves the calling thread into the network namespace for good. Returns 0, or -1 with errno.
  public func enterNetwork() -> Int32 { setns(network.number, CLONE_NEWNET) }
}

/// Runs `body` on a new thread after `enter`, which changes that thread's namespaces and returns 0, or -1 with errno.
private func onThread<Value: Sendable>(
  _ failure: String, entering enter: @escaping @Sendable () -> Int32,
  run body: @escaping @Sendable () throws(TestbedError) -> Value
) throws(TestbedError) -> Value {
  let outcome = Mutex<Result<Value, TestbedError>?>(nil)
  let thread = try startThread(named: "vipd-visit") {
    let result = Result { () throws(TestbedError) in
      guard enter() == 0 else { throw TestbedError(failure, errno: errno) }
      return try body()
    }
    outcome.withLock { $0 = result }
  }
  thread.join()
  guard let result = outcome.withLock({ $0 }) else { preconditionFailure("the thread has ended without a result") }
  return try result.get()
}

/// Starts a program in the calling thread's namespaces, with its own session, default signals, and no other descriptors.
private func execute(
  _ program: String, _ arguments: [String], environment: [String: String], input: Descriptor, output: Descriptor
) throws(TestbedError) -> pid_t {
  var actions = posix_spawn_file_actions_t()
  posix_spawn_file_actions_init(&actions)
  defer { posix_spawn_file_actions_destroy(&actions) }
  posix_spawn_file_actions_adddup2(&actions, input.number, 0)
  posix_spawn_file_actions_adddup2(&actions, output.number, 1)
  posix_spawn_file_actions_adddup2(&actions, output.number, 2)
  posix_spawn_file_actions_addclosefrom_np(&actions, 3)

  var attributes = posix_spawnattr_t()
  posix_spawnattr_init(&attributes)
  defer { posix_spawnattr_destroy(&attributes) }
  let flags = Int(POSIX_SPAWN_SETSIGMASK) | Int(POSIX_SPAWN_SETSIGDEF) | CLINUX_SPAWN_SETSID
  posix_spawnattr_setflags(&attributes, Int16(flags))
  var signals = sigset_t()
  sigemptyset(&signals)
  posix_spawnattr_setsigmask(&attributes, &signals)
  sigfillset(&signals)
  posix_spawnattr_setsigdefault(&attributes, &signals)

  // Programs inherit no variables from this process.
  let variables = [
    "PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/root", "LANG": "C.UTF-8",
    "CREDENTIALS_DIRECTORY": TestbedKey.directory,
  ].merging(environment) { $1 }
  var words = ([program] + arguments).map { strdup($0) } + [nil]
  var settings = variables.map { strdup("\($0.key)=\($0.value)") } + [nil]
  defer { for string in words + settings { free(string) } }
  var process = pid_t()
  let failure = posix_spawnp(&process, program, &actions, &attributes, &words, &settings)
  guard failure == 0 else {
    let remedy = failure == ENOENT && program == "ip" ? "apt-get install iproute2" : nil
    throw TestbedError("\(program): cannot execute", errno: failure, remedy: remedy)
  }
  return process
}

/// Starts a thread that can be joined, for code that must run in another network namespace.
public func startThread(named name: String, _ run: @escaping @Sendable () -> Void) throws(TestbedError) -> HostThread {
  guard let thread = HostThread(named: name, run) else { throw TestbedError("cannot start a thread", errno: errno) }
  return thread
}
