// Keeps the history across restarts, with a line of JSON for each entry.

import ControlAPI
import Status
import Synchronization
import TextOutput

/// The ``HistoryLog`` in memory and in a file. Any thread may use it. Another thread writes, because disks may be slow.
public final class History: Sendable {
  /// A file with more lines is replaced by the entries that are still kept. The margin makes that rare.
  private static let maxLines: Int = HistoryLog.capacity * 4 / 3
  /// In bytes.
  private static let typicalLineLength = 256
  private static let newline = UInt8(ascii: "\n")

  private let state = Mutex(State())
  private let file: PersistentFile?
  private let report: @Sendable (ControlFailure) -> Void

  private struct State {
    var log = HistoryLog()
    /// The number of lines in the file, once all writes are done.
    var lineCount = 0
  }

  /// - Parameters:
  ///   - file: nil if the history is not saved.
  ///   - report: gets errors, on any thread.
  init(_ file: PersistentFile? = nil, report: @escaping @Sendable (ControlFailure) -> Void = { _ in }) {
    self.file = file
    self.report = report
    do throws(ControlFailure) {
      if let file { try load(file) }
    } catch {
      report(error)
    }
  }

  /// Reads all entries that can be read.
  ///
  /// - Throws: If the file, or a line that is not just cut off, cannot be read.
  private func load(_ file: PersistentFile) throws(ControlFailure) {
    let lines = try file.read().split(separator: Self.newline, omittingEmptySubsequences: false)
    var saved: [HistoryEntry] = []
    var unreadable: [Int] = []
    for (number, text) in zip(1..., lines) where !text.isEmpty {
      if let line = try? JSON.decode(HistoryLine.self, from: text) {
        saved.append(line.entry)
      } else if !HistoryLine.isCutOff(text) {
        unreadable.append(number)
      }
    }
    state.withLock { state in
      state.lineCount = lines.count { !$0.isEmpty }
      for entry in saved.sorted(by: { $0.time < $1.time }) { _ = state.log.add(entry) }
    }
    guard let first = unreadable.first else { return }
    let more = unreadable.count > 1 ? " and \(unreadable.count - 1) more" : ""
    throw ControlFailure("\(file.path): cannot read line \(first)\(more), so the history is incomplete")
  }

  public var log: HistoryLog { state.withLock { $0.log } }

  /// Adds and saves an entry, unless it is known.
  ///
  /// - Returns: Whether it was new.
  @discardableResult
  func add(_ entry: HistoryEntry) -> Bool {
    state.withLock { state in
      guard state.log.add(entry) else { return false }
      let isFull = state.lineCount >= Self.maxLines
      state.lineCount = isFull ? state.log.entries.count : state.lineCount + 1
      save(isFull ? state.log.entries : [entry], replacingFile: isFull)
      return true
    }
  }

  private func save(_ entries: [HistoryEntry], replacingFile: Bool) {
    guard let file else { return }
    WorkerThread.writer.submit { [report] in
      var lines: [UInt8] = []
      // A buffer that grows in steps would leave 128 KiB behind. See ``Heap``.
      lines.reserveCapacity(entries.count * Self.typicalLineLength)
      for entry in entries {
        guard let line = try? JSON.line(HistoryLine(entry)) else { continue }
        lines += line.utf8
        lines.append(Self.newline)
      }
      // The first newline ends a line that is incomplete after a power failure. Empty lines are skipped.
      let failure = replacingFile ? file.replace(with: lines) : file.append([Self.newline] + lines)
      if let failure { report(failure) }
    }
  }
}
