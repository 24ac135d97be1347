import ControlAPI
import Glibc
import Logging
import TestTraits
import Testing

@testable import Daemon

/// The Unix socket: who may connect, and when another vipd may replace it.
@Suite(.timeLimit(.minutes(1)), .usesRealTime) struct ControlSocketTests {
  private let directory = TemporaryDirectory()
  private var path: String { directory.path + "/vipd.sock" }

  @Test func isForOwnerAndGroupAlone() throws {
    let socket = try ControlSocket.bind(path: path)
    defer { close(socket.descriptor) }
    #expect(try mode(of: path) == S_IFSOCK | 0o660)
    #expect(fcntl(socket.descriptor, F_GETFD) & FD_CLOEXEC != 0)
  }

  @Test func makesItsDirectory() throws {
    let socket = try ControlSocket.bind(path: directory.path + "/run/vipd.sock")
    defer { close(socket.descriptor) }
    #expect(try mode(of: directory.path + "/run") & ~S_IFMT == 0o755)
  }

  @Test(.needsRoot) func isGivenToItsOwner() throws {
    let socket = try ControlSocket.bind(path: path, owner: (getuid(), getgid()))
    defer { close(socket.descriptor) }
    let other = try ControlSocket.bind(path: directory.path + "/run/vipd.sock", owner: (65534, 12))
    defer { close(other.descriptor) }
    var file = stat()
    #expect(lstat(other.path, &file) == 0)
    #expect(file.st_uid == 65534)
    #expect(file.st_gid == 12)
  }

  @Test(.needsRoot, arguments: [S_IFREG, S_IFSOCK], [true, false])
  func followsNoLink(toFileOfType type: mode_t, isSymbolic: Bool) throws {
    let victim = directory.path + "/victim"
    try #require(mknod(victim, type | 0o600, 0) == 0)
    defer { unlink(victim) }
    let failure = #expect(throws: ControlFailure.self) {
      try ControlSocket.bind(path: path, owner: (0, 12)) {
        unlink(path)
        _ = isSymbolic ? symlink(victim, path) : link(victim, path)
      }
    }
    #expect(failure?.description.contains("has replaced it") == true)
    var file = stat()
    try #require(lstat(victim, &file) == 0)
    #expect(file.st_mode == type | 0o600 && file.st_gid == getegid())
  }

  @Test(.needsRoot) func stateFileBesideItIsNoHardLink() throws {
    let victim = directory.path + "/victim"
    let state = directory.path + "/state.json"
    try #require(mknod(victim, S_IFREG | 0o600, 0) == 0 && link(victim, state) == 0)
    defer { for file in [victim, state] { unlink(file) } }
    #expect(throws: PersistentFile.OpenFailure.self) { try PersistentFile("state.json", beside: path, owner: (12, 12)) }
    // A backup may have linked vipd's own file.
    chown(state, 12, 12)
    #expect(try PersistentFile("state.json", beside: path, owner: (12, 12)).path == state)
  }

  @Test func refusesWhileAnotherLives() throws {
    let socket = try ControlSocket.bind(path: path)
    defer { close(socket.descriptor) }
    let failure = #expect(throws: ControlFailure.self) { try ControlSocket.bind(path: path) }
    #expect(failure?.description.hasPrefix("\(path): another vipd is running (pid \(getpid()))") == true)
  }

  @Test func replacesAStaleSocket() throws {
    let stale = try ControlSocket.bind(path: path)
    close(stale.descriptor)
    let socket = try ControlSocket.bind(path: path)
    defer { close(socket.descriptor) }
    #expect(try mode(of: path) == S_IFSOCK | 0o660)
  }

  @Test func removesOnlyItsOwnFile() throws {
    let old = try ControlSocket.bind(path: path)
    // The kernel could reuse the inode number immediately, so the old socket is kept under another name.
    #expect(rename(path, directory.path + "/old") == 0)
    defer { unlink(directory.path + "/old") }
    let new = try ControlSocket.bind(path: path)
    defer {
      close(old.descriptor)
      close(new.descriptor)
    }
    #expect(!old.removeFile())
    #expect(try mode(of: path) == S_IFSOCK | 0o660)
    #expect(new.removeFile())
    #expect(access(path, F_OK) != 0)
  }

  @Test func leavesAFileThatIsNoSocketAlone() throws {
    let file = open(path, O_CREAT | O_WRONLY, 0o600)
    close(file)
    let failure = #expect(throws: ControlFailure.self) { try ControlSocket.bind(path: path) }
    #expect(failure?.description.contains("not a socket (remove the file") == true)
    #expect(access(path, F_OK) == 0)
  }

  @Test(arguments: ["", "/proc/vipd.sock", "/nonexistent/deep/vipd.sock", "/tmp/" + String(repeating: "x", count: 110)])
  func saysWhyAPathIsNotPossible(path: String) {
    let failure = #expect(throws: ControlFailure.self) { try ControlSocket.bind(path: path) }
    #expect(failure?.description.hasPrefix("\(path): ") == true)
  }

  @Test func isRemovedWhenTheServerStops() async throws {
    let socket = try ControlSocket.bind(path: path)
    let server = try ControlServer(
      socket: socket, listen: nil, source: FakeDaemon(), logger: Logger(label: "control"))
    #expect(server.tcpAddress == nil)
    await server.stop()
    #expect(access(path, F_OK) != 0)
  }

  private func mode(of path: String) throws -> mode_t {
    var file = stat()
    try #require(lstat(path, &file) == 0)
    return file.st_mode
  }
}
