import ControlAPI
import Glibc
import SystemPackage
import TestTraits
import Testing

@testable import Daemon

/// Which symbolic links root follows on its way to a directory in which it changes a mode or an owner.
@Suite(.needsRoot) final class SafeDirectoryTests {
  private let directory = TemporaryDirectory()

  /// `outer` is a link to `links/link`, which is a link to `run`.
  init() throws {
    try #require(mkdir(path("run"), 0o755) == 0 && mkdir(path("links"), 0o755) == 0)
    try #require(symlink("../run", path("links/link")) == 0 && symlink(path("links/link"), path("outer")) == 0)
  }

  deinit {
    for name in ["outer", "links/link", "links", "run/state.json"] { remove(path(name)) }
  }

  private func path(_ name: String) -> String { "\(directory.path)/\(name)" }

  @Test(
    "Root follows a link only if no other user can have made or replaced it",
    arguments: [
      (0, 0o755, 0, true), (0, 0o1777, 0, true), (0, 0o1777, 12, false), (12, 0o755, 0, false),
      (12, 0o1777, 0, false), (0, 0o775, 0, false), (0, 0o757, 0, false),
    ] as [(uid_t, mode_t, uid_t, Bool)])
  func link(directoryOwner: uid_t, mode: mode_t, linkOwner: uid_t, isFollowed: Bool) throws {
    try #require(chown(path("links"), directoryOwner, 12) == 0 && chmod(path("links"), mode) == 0)
    try #require(lchown(path("links/link"), linkOwner, 12) == 0)
    // It does not matter who owns the directory at the end.
    try #require(chown(path("run"), 12, 12) == 0)
    for name in ["links/link", "links/link/", "links/link/../run", "outer"] {
      guard isFollowed else {
        #expect(throws: Errno.tooManySymbolicLinkLevels) { try SafeDirectory.open(FilePath(path(name))) }
        continue
      }
      let opened = try SafeDirectory.open(FilePath(path(name)))
      var status = stat()
      #expect(fstat(opened.rawValue, &status) == 0 && status.st_uid == 12)
      try opened.close()
    }
  }

  @Test func loopOfLinks() throws {
    try #require(unlink(path("links/link")) == 0 && symlink("../outer", path("links/link")) == 0)
    #expect(throws: Errno.tooManySymbolicLinkLevels) { try SafeDirectory.open(FilePath(path("outer"))) }
  }

  @Test("Root creates neither the socket nor a state file behind another user's link")
  func socketAndState() throws {
    try #require(chown(path("links"), 12, 12) == 0)
    let socket = path("links/link/vipd.sock")
    let failure = #expect(throws: ControlFailure.self) { try ControlSocket.bind(path: socket, owner: (0, 12)) }
    #expect(failure?.description.contains("a path without links") == true)
    #expect(throws: PersistentFile.OpenFailure.self) {
      try PersistentFile("state.json", beside: socket, owner: (12, 12))
    }
    let advice = try #require(StateDisk(beside: socket, owner: (12, 12)).examine()?.fix.advice)
    #expect(advice.contains("root follows no link") && !advice.contains("disk"))
    #expect(rmdir(path("run")) == 0, "the directory is still empty")
  }
}
