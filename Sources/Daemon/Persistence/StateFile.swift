import ControlAPI
import HostTools
import TextOutput

/// Where the state is saved.
protocol StateStorage: Sendable {
  /// What was saved before this vipd started; nil if there is nothing.
  func load() -> SavedState?
  /// Saves `state` on another thread. Calls are performed in their order.
  ///
  /// - Parameter completion: gets the error, or nil if it was saved.
  func save(_ state: SavedState, completion: @escaping @Sendable (ControlFailure?) -> Void)
}

/// Keeps the ``SavedState`` in a file. It is written on a separate thread, because disks may be slow.
final class StateFile: StateStorage {
  private let file: PersistentFile

  private let stateAtStart: SavedState?

  /// Reads the file.
  ///
  /// - Parameter report: gets a sentence about each part that cannot be read.
  init(_ file: PersistentFile, report: (String) -> Void) {
    self.file = file
    var bytes: [UInt8] = []
    do {
      bytes = try file.read()
    } catch {
      report("\(error); any drain, pin, or demotion has ended")
    }
    // If vipd was killed while it saved a shorter state, the rest of the old one follows the first line.
    let line = bytes.prefix { $0 != UInt8(ascii: "\n") }
    let reading = line.isEmpty ? nil : SavedState.read(line)
    stateAtStart = reading?.state
    for loss in reading?.losses ?? [] { report("\(file.path): cannot read \(loss)") }
  }

  func load() -> SavedState? { stateAtStart }

  func save(_ state: SavedState, completion: @escaping @Sendable (ControlFailure?) -> Void) {
    WorkerThread.writer.submit { [file] in
      var state = state
      state.boot = BootIdentifier.current
      guard let line = try? JSON.line(state) else { return completion(ControlFailure("\(file.path): cannot encode")) }
      completion(file.replace(with: Array("\(line)\n".utf8)))
    }
  }
}

/// Identifies the current boot of this host.
enum BootIdentifier {
  static let current = SmallFile.text("/proc/sys/kernel/random/boot_id")?.filter { !$0.isWhitespace }
}
