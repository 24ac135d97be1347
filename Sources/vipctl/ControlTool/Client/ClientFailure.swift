import ControlAPI
import Glibc
import HTTPClient
import Status
import TextOutput

/// The HTTP status codes that vipctl tells apart.
enum HTTPStatusCode {
  static let ok = 200
  static let serviceUnavailable = 503
}

/// Why a request to vipd failed, and what to do about it.
enum ClientFailure: Error, Sendable, Hashable, CustomStringConvertible {
  /// No connection, with the value of `errno`.
  case unreachable(ServiceEndpoint, code: CInt)
  /// No connection, for another reason: an unknown host name, for example.
  case failed(ServiceEndpoint, String)
  case timeout(ServiceEndpoint, Duration)
  case disconnected(ServiceEndpoint)
  /// The response is not one of vipd's.
  case notVipd(ServiceEndpoint, String)
  /// vipd has refused the request, with this HTTP status and reason.
  case rejected(status: Int, String)
  /// vipd has refused a drain or a move for this reason, which ends if the condition becomes true.
  case premature(String, awaitedCondition: String, firstRequest: Int?)
  /// vipd has tried a cluster file, and has not applied it, for this reason.
  case notApplied(String, ReloadPlan)

  init(_ failure: ConnectionFailure, _ endpoint: ServiceEndpoint, timeout: Duration) {
    self =
      switch failure.code {
      // EAGAIN: the socket's queue of connections is full.
      case ETIMEDOUT?, EAGAIN?: .timeout(endpoint, timeout)
      case let code?: .unreachable(endpoint, code: code)
      case nil where failure == .endedEarly: .disconnected(endpoint)
      case nil where failure.isInvalidResponse: .notVipd(endpoint, failure.reason)
      case nil: .failed(endpoint, failure.reason)
      }
  }

  var description: String {
    switch self {
    case .unreachable(let endpoint, let code):
      "cannot reach vipd at \(endpoint): \(systemError(code)) (\(Self.remedy(endpoint, code)))"
    case .failed(let endpoint, let reason): "cannot reach vipd at \(endpoint): \(reason)"
    case .timeout(let endpoint, let timeout):
      "vipd at \(endpoint): no response within \(timeout.inWords)"
    case .disconnected(let endpoint): "vipd at \(endpoint) closed the connection (it is stopping or restarting)"
    case .notVipd(let endpoint, let reason): "\(endpoint): not a response from vipd: \(printable(reason))"
    // A cluster file may have several errors, each on its own line.
    case .rejected(_, let reason), .premature(let reason, _, _), .notApplied(let reason, _):
      printableLines(reason).joined(separator: "\n")
    }
  }

  private static func remedy(_ endpoint: ServiceEndpoint, _ code: CInt) -> String {
    switch (endpoint, code) {
    case (_, EACCES), (_, EPERM): "use sudo, or join the group vipd"
    case (.unix, _): "is vipd running? systemctl status vipd"
    case (.tcp, ECONNREFUSED): "is vipd running, and is control.listen set to that address?"
    case (.tcp, _): "ask another node"
    }
  }

  /// Whether vipd is probably down, and may be back soon. False if the caller has no access or the wrong address.
  var isOutage: Bool {
    switch self {
    case .unreachable(_, let code): code != EACCES && code != EPERM
    case .failed, .notVipd, .premature, .notApplied: false
    case .timeout, .disconnected: true
    case .rejected(let status, _): status == HTTPStatusCode.serviceUnavailable
    }
  }
}
