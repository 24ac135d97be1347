import CLibcap
import CLinux
import Configuration
import ControlAPI
import Glibc
import HostTools
import Logging
import TextOutput

/// Gives each process its user and its capabilities. This happens before any other thread exists, because the kernel
/// keeps capabilities per thread, and libcap changes only the calling one.
enum Privileges {
  /// The user that vipd runs as.
  struct Identity {
    var name: String
    var user: uid_t
    var group: gid_t
    /// Whether the process must switch to this user.
    var requiresSwitch: Bool
    /// Whether it is a service's user, not a person.
    var isService: Bool
  }

  /// The users that vipd runs as, the preferred one first.
  private static let serviceUsers = ["vipd", "nobody"]

  /// The capabilities to change addresses and links, and to open raw sockets and packet sockets.
  private static let networkCapabilities: [cap_value_t] = [cap_value_t(CAP_NET_ADMIN), cap_value_t(CAP_NET_RAW)]

  /// The user that this process should run as. Root switches to the preferred user, or to `nobody` if that does not
  /// exist. Other users stay the same.
  static func identity(_ preferred: String = "vipd") throws(ControlFailure) -> Identity {
    guard geteuid() == 0 else {
      let name = getpwuid(geteuid()).map { String(cString: $0.pointee.pw_name) } ?? "user \(geteuid())"
      return Identity(
        name: name, user: geteuid(), group: getegid(), requiresSwitch: false, isService: serviceUsers.contains(name))
    }
    for name in [preferred, "nobody"] {
      if let entry = getpwnam(name) {
        return Identity(
          name: name, user: entry.pointee.pw_uid, group: entry.pointee.pw_gid, requiresSwitch: true, isService: true)
      }
    }
    throw ControlFailure("users \(preferred) and nobody: not found (adduser --system --group \(preferred))")
  }

  /// Drops all privileges except CAP_NET_ADMIN and CAP_NET_RAW, permanently.
  static func drop(to identity: Identity) throws(ControlFailure) {
    try drop(to: identity, groups: [], keeping: networkCapabilities, bounds: networkCapabilities)
  }

  /// Drops all capabilities of a helper, except for the root helper. The helper gets vipd's group, to read the cluster
  /// file.
  static func drop(for helper: HelperKind, dockerSockets: [String]) throws(ControlFailure) {
    guard helper != .root else { return try protectMemory() }
    let user = try identity(helper.name)
    var groups = try LocalGroups().groups(of: user.name) + [identity().group]
    if helper == .docker { groups += dockerSockets.compactMap(group(ofDockerSocket:)) }
    try drop(to: user, groups: groups, keeping: [], bounds: helper == .checks ? scriptBounds : [])
  }

  /// Forbids core dumps, which would contain the cluster key, and tracing by scripts that have the same user. Unlike a
  /// limit on cores, this does not pass on to scripts.
  static func protectMemory() throws(ControlFailure) {
    try attempt("forbid tracing", prctl_int(PR_SET_DUMPABLE, 0))
  }

  private static func group(ofDockerSocket path: String) -> gid_t? {
    var status = stat()
    // dockerd may not have been started yet.
    guard stat(path, &status) == 0 else { return LocalGroups()["docker"] }
    return status.st_gid
  }

  /// Drops all privileges except those that the launcher needs to start helpers as other users, and to end them.
  static func dropForLauncher() throws(ControlFailure) {
    var launcher = try identity()
    let wanted = launcher.requiresSwitch ? [CAP_SETUID, CAP_SETGID, CAP_SETPCAP, CAP_KILL, CAP_DAC_READ_SEARCH] : []
    if launcher.requiresSwitch { try dropBounding(except: wanted + scriptBounds) }
    launcher.requiresSwitch = false
    try drop(to: launcher, groups: [], keeping: wanted.filter { cap_get_bound($0) == 1 }, bounds: [])
  }

  /// The bounding set of check scripts, as in vipd-checks@.service. It grants nothing, but a program whose file has
  /// another capability cannot start at all. capabilities(7)
  private static let scriptBounds: [cap_value_t] = [CAP_NET_RAW, CAP_NET_BIND_SERVICE, CAP_IPC_LOCK, CAP_SYS_NICE]

  private static func drop(
    to identity: Identity, groups: [gid_t], keeping capabilities: [cap_value_t], bounds: [cap_value_t]
  ) throws(ControlFailure) {
    if identity.requiresSwitch {
      try dropBounding(except: bounds)
      try attempt("keep capabilities", prctl_int(PR_SET_KEEPCAPS, 1))
      let groupsWithoutRoot = Set(groups).subtracting([0]).sorted()
      try attempt("drop root's groups", setgroups(groupsWithoutRoot.count, groupsWithoutRoot))
      try attempt("switch to user \(identity.name)", become(identity.user, identity.group))
    }
    try keep(capabilities)
    try attempt("clear the ambient capabilities", prctl_int(PR_CAP_AMBIENT, UInt(PR_CAP_AMBIENT_CLEAR_ALL)))
    try attempt("set no_new_privs", prctl_int(PR_SET_NO_NEW_PRIVS, 1))
    // A change of the user resets this.
    try protectMemory()
  }

  private static func dropBounding(except kept: [cap_value_t]) throws(ControlFailure) {
    var capability: cap_value_t = 0
    while cap_get_bound(capability) >= 0 {
      if !kept.contains(capability), cap_get_bound(capability) == 1 {
        try attempt("drop capability \(capability)", cap_drop_bound(capability))
      }
      capability += 1
    }
  }

  private static func keep(_ capabilities: [cap_value_t]) throws(ControlFailure) {
    guard let state = cap_init() else { throw ControlFailure("cannot set capabilities: out of memory") }
    defer { cap_free(UnsafeMutableRawPointer(state)) }
    for set in [CAP_PERMITTED, CAP_EFFECTIVE] where !capabilities.isEmpty {
      try attempt("select capabilities", cap_set_flag(state, set, CInt(capabilities.count), capabilities, CAP_SET))
    }
    let result = cap_set_proc(state)
    // A systemd unit may grant exactly these capabilities, and forbid any change.
    if result != 0, hasExactly(capabilities) { return }
    try attempt(
      capabilities == networkCapabilities ? "keep CAP_NET_ADMIN and CAP_NET_RAW" : "drop capabilities", result)
  }

  private static func hasExactly(_ capabilities: [cap_value_t]) -> Bool {
    guard let current = cap_get_proc() else { return false }
    defer { cap_free(UnsafeMutableRawPointer(current)) }
    let all = (0...cap_value_t(CAP_LAST_CAP))
    return [CAP_PERMITTED, CAP_EFFECTIVE].allSatisfy { set in
      all.allSatisfy { isSet($0, set, in: current) == capabilities.contains($0) }
    }
  }

  private static func isSet(_ capability: cap_value_t, _ set: cap_flag_t, in state: cap_t) -> Bool {
    var value = CAP_CLEAR
    return cap_get_flag(state, capability, set, &value) == 0 && value == CAP_SET
  }

  /// Throws "cannot `what`" with the text of `errno`, unless the result of a system call is 0.
  private static func attempt(_ what: String, _ result: CInt) throws(ControlFailure) {
    guard result != 0 else { return }
    throw ControlFailure("cannot \(what): \(systemError(errno))")
  }
}

/// Real-time scheduling and locked memory for the VRRP thread, so that a busy host does not look dead.
enum RealTime {
  /// Requests SCHED_RR for the calling thread, and locks the process's memory. New threads inherit SCHED_RR until
  /// `keep_real_time_to_this_thread()`.
  static func request(_ logger: Logger) {
    // The service manager may have set it already.
    if !is_real_time(), become_real_time(realTimePriority) != 0 {
      let cause = systemError(errno)
      logger.notice("no real-time scheduling: \(cause) (needs CAP_SYS_NICE or LimitRTPRIO); continuing without")
    }
    if lock_memory() != 0 {
      let cause = systemError(errno)
      logger.notice(
        "memory is not locked: \(cause) (needs CAP_SYS_RESOURCE or LimitMEMLOCK=infinity); continuing without")
    }
  }
}
