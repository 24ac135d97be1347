import CLinux
import Glibc
import HostTools
import Synchronization
import Testing

@testable import Daemon

private func hasLandlock() -> Bool {
  let rules = file_rules_create()
  guard rules >= 0 else { return false }
  close(rules)
  return true
}

/// What an attacker who controls vipd can do with the host's files.
@Suite("Confinement", .enabled(if: hasLandlock(), "the kernel has no Landlock"))
struct ConfinementTests {
  @Test("vipd reads and writes only in its own directories, and executes nothing")
  func files() throws {
    var template = Array("/tmp/vipd-confined-XXXXXX".utf8CString)
    let root = String(cString: try #require(mkdtemp(&template)))
    let directories = ["configuration", "state", "other"]
    for name in directories {
      mkdir("\(root)/\(name)", 0o700)
      close(open("\(root)/\(name)/file", O_CREAT | O_CLOEXEC, 0o600))
    }
    defer {
      for name in directories {
        unlink("\(root)/\(name)/file")
        rmdir("\(root)/\(name)")
      }
      rmdir(root)
    }
    try #require(canExecute("/bin/true"))

    let allowed = Mutex<[String]>([])
    // Landlock confines only the calling thread, so the other tests keep their access.
    let thread = HostThread(named: "confined") {
      var actions: [String] = []
      _ = prctl_int(PR_SET_NO_NEW_PRIVS, 1)
      do {
        try Confinement.apply(
          reading: ["\(root)/configuration/file", "/bin/true"], writing: ["\(root)/state/file"], .init(label: "test"))
      } catch {
        actions.append("\(error)")
      }
      for name in directories {
        if canOpen("\(root)/\(name)/file", O_RDONLY) { actions.append("read \(name)") }
        if canOpen("\(root)/\(name)/file", O_WRONLY) { actions.append("write \(name)") }
      }
      if canExecute("/bin/true") { actions.append("execute") }
      allowed.withLock { [actions] in $0 = actions }
    }
    thread?.join()
    #expect(allowed.withLock { $0 } == ["read configuration", "read state", "write state"])
  }

  private func canOpen(_ path: String, _ mode: CInt) -> Bool {
    let file = open(path, mode | O_CLOEXEC)
    guard file >= 0 else { return false }
    close(file)
    return true
  }

  private func canExecute(_ program: String) -> Bool {
    let name = strdup(program)
    defer { free(name) }
    var child: pid_t = 0
    guard posix_spawn(&child, program, nil, nil, [name, nil], [nil]) == 0 else { return false }
    waitpid(child, nil, 0)
    return true
  }
}
