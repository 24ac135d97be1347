// The last 1,000 transitions of this node with their causes, kept across restarts: a line of JSON for each.

import ControlAPI
import Dispatch
import Synchronization
import TextOutput

/// The transitions can be read on any thread, so that clients do not use the VRRP thread's time. They are written on another one,
/// because disks may be slow.
package final class TransitionHistory: Sendable {
  static let capacity = 1000
  private static let newline = UInt8(ascii: "\n")

  private let kept: Mutex<[ControlEvent]>
  private let file: LastingFile?
  /// The number of lines in the file.
  private let lines: Mutex<Int>
  private let queue = DispatchQueue(label: "vipd.history", qos: .utility)
  private let report: @Sendable (ControlFailure) -> Void

  /// Nothing is saved.
  package convenience init() { self.init(nil) }

  /// - Parameters:
  ///   - file: nil if transitions are not saved.
  ///   - report: gets errors, on another thread.
  init(_ file: LastingFile?, report: @escaping @Sendable (ControlFailure) -> Void = { _ in }) {
    self.file = file
    self.report = report
    let saved = file.map { $0.bytes.split(separator: Self.newline) } ?? []
    lines = Mutex(saved.count)
    // A line that is incomplete after a power failure is skipped.
    kept = Mutex(saved.suffix(Self.capacity).compactMap { try? JSON.decode(ControlEvent.self, from: $0) })
  }

  /// The oldest first.
  var transitions: [ControlEvent] { kept.withLock { $0 } }

  func append(_ event: ControlEvent) {
    kept.withLock { kept in
      // Transitions are rare, so moving a thousand elements does not matter.
      if kept.count == Self.capacity { kept.removeFirst() }
      kept.append(event)
    }
    queue.async { [self] in
      if let failure = save(event) { report(failure) }
    }
  }

  /// Returns when all transitions are written.
  func flush() { queue.sync {} }

  private func save(_ event: ControlEvent) -> ControlFailure? {
    guard let file, let json = try? JSON.line(event) else { return nil }
    let line = Array(json.utf8) + [Self.newline]
    let isFull = lines.withLock { lines in
      lines += 1
      guard lines > 2 * Self.capacity else { return false }
      lines = Self.capacity
      return true
    }
    // The first newline ends a line that is incomplete after a power failure. Empty lines are skipped.
    guard isFull else { return file.append([Self.newline] + line) }
    let newest = file.bytes.split(separator: Self.newline).suffix(Self.capacity - 1)
    return file.replace(with: newest.flatMap { $0 + [Self.newline] } + line)
  }
}
