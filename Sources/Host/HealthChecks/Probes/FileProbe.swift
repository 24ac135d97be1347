import CLinux
import Configuration
import Glibc
import HostTools
import NetworkTypes
import TextOutput
import Watches

/// The tracker kind `file`: does the file exist, or which number does it contain? Admins and other programs control a
/// node's priority this way.
struct FileProbe: Probe {
  private let path: String
  private var request: OpenRequest<(result: CheckResult?, changes: ChangeWatch?)>
  private(set) var changes: ChangeWatch?
  /// The number that the file contained when it last was not empty; nil if that check failed, or if there was none.
  private var lastWeight: Int?

  init(_ check: ClusterConfiguration.FileCheck, timeout: Duration) {
    path = check.path
    request = OpenRequest(timeout: timeout) {
      Run(blocking: {
        // Watch before reading, so that no change is missed. Watch again each time, because the directory may have been
        // replaced.
        let changes = ChangeWatch.file(check.path)
        return (check.result, changes)
      })
    }
  }

  mutating func check() async -> CheckResult {
    guard let response = await request.response() else {
      changes = nil
      return CheckResult(.timeout, "\(path): no response for \(request.age.inWords) (is its file server down?)")
    }
    changes = response.changes
    guard let result = response.result else { return resultOfEmptyFile }
    lastWeight = result.dynamicWeight
    return result
  }

  /// An empty file keeps the last result, because a shell's `>` empties the file before the program writes to it.
  private var resultOfEmptyFile: CheckResult {
    guard let lastWeight else { return CheckResult(.failure, "\(path) is empty") }
    return CheckResult(
      .success, "\(path) is empty, so its last weight of \(lastWeight) still applies", dynamicWeight: lastWeight)
  }
}

extension ClusterConfiguration.FileCheck {
  private static let validWeights = -254...254

  /// The result of examining the file now; nil if it should hold a weight, but is empty. May block.
  fileprivate var result: CheckResult? {
    func failure() -> CheckResult { CheckResult(.failure, "\(path): \(systemError(errno))") }
    guard holdsWeight else {
      return access(path, F_OK) == 0 ? CheckResult(.success, "\(path) exists") : failure()
    }
    guard let head = SmallFile.head(path) else { return failure() }
    let words = SavedValue(head).text.split(whereSeparator: \.isWhitespace)
    guard let word = words.first.map(String.init) else { return nil }
    guard let number = Int(word), Self.validWeights.contains(number) else {
      return CheckResult(.failure, "\(path) must contain a number from -254 to 254, not \(ProgramOutput.quoted(word))")
    }
    return CheckResult(.success, "\(path) contains \(number)", dynamicWeight: number)
  }
}
