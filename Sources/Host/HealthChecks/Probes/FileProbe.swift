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
  private var request: OpenRequest<(result: CheckResult, changes: ChangeWatch?)>
  private(set) var changes: ChangeWatch?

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
    return response.result
  }
}

extension ClusterConfiguration.FileCheck {
  private static let validWeights = -254...254

  /// The result of examining the file now. May block.
  fileprivate var result: CheckResult {
    func failure() -> CheckResult { CheckResult(.failure, "\(path): \(systemError(errno))") }
    guard holdsWeight else {
      return access(path, F_OK) == 0 ? CheckResult(.success, "\(path) exists") : failure()
    }
    guard let head = SmallFile.head(path) else { return failure() }
    let words = String(decoding: head, as: UTF8.self).split(whereSeparator: \.isWhitespace)
    let word = String(words.first ?? "")
    guard let number = Int(word), Self.validWeights.contains(number) else {
      return CheckResult(.failure, "\(path) must contain a number from -254 to 254, not \(ProgramOutput.quoted(word))")
    }
    return CheckResult(.success, "\(path) contains \(number)", dynamicWeight: number)
  }
}
