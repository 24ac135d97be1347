// The stubs that run on a node in addition to the daemon. They are modes of the program `stub`.

import Glibc

extension TestbedNode {
  /// Starts an HTTP service on all of the node's addresses. It responds with the node's name.
  @discardableResult
  public func startHTTPService(port: UInt16 = 80) async throws -> NodeProcess {
    try await listening(
      spawn(Programs.beside("stub"), ["http", "--port", "\(port)", "--name", name]))
  }

  /// Starts a process with this name that does nothing.
  @discardableResult
  public func startProcess(named processName: String) throws(TestbedError) -> NodeProcess {
    try spawnStub(named: processName, ["process"])
  }

  /// Starts a stub as a process of that name.
  func spawnStub(named processName: String, _ arguments: [String]) throws(TestbedError) -> NodeProcess {
    let link = "\(runDirectory)/rehearsal/\(processName)"
    try Files.makeDirectory("\(runDirectory)/rehearsal")
    guard symlink(try Programs.beside("stub"), link) == 0 || errno == EEXIST else {
      throw TestbedError("cannot make the link \(link)", errno: errno)
    }
    return try spawn("/run/rehearsal/\(processName)", arguments)
  }

  /// Waits until a stub accepts connections.
  func listening(_ stub: NodeProcess) async throws -> NodeProcess {
    try await eventually("\(stub.name) listens") {
      guard stub.isRunning else { throw TestbedError(stub.name, cause: "it has ended: \(stub.log)") }
      return stub.log.contains("listens")
    }
    return stub
  }

  /// Installs a stub at the path of a check script that is not on this machine. It checks the HTTP service of its own node.
  ///
  /// Only this node sees the change: an overlay, whose upper layer is in the node's `/run`, covers the directory.
  public func placeCheck(at path: String) throws(TestbedError) {
    try require("sh", ["-c", Self.placing, path, try Programs.beside("stub")])
  }

  /// The interpreter is a bind mount, because checks run as an unprivileged user, who may have no access to the program's own path.
  private static let placing = """
    set -e
    interpreter=/run/rehearsal/stub
    layers=/run/rehearsal/overlay$0
    mkdir -p "$layers/upper" "$layers/work"
    if [ ! -e "$interpreter" ]; then
      touch "$interpreter"
      mount --bind "$1" "$interpreter"
    fi
    covered=${0%/*}
    while [ ! -d "$covered/" ]; do covered=${covered%/*}; done
    mount -t overlay overlay -o "lowerdir=$covered/,upperdir=$layers/upper,workdir=$layers/work" "$covered/"
    mkdir -p "${0%/*}/"
    echo "#!$interpreter" >"$0"
    chmod 755 "$0"
    """
}
