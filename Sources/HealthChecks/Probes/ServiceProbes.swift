// The tracker kinds `http` and `tcp`: does a service respond, and with the right answer?

import Configuration
import Glibc
import HTTPClient
import TextOutput

/// A check that connects to a port. Several can run at the same time.
protocol PortProbe: Probe {
  func check() async -> CheckResult
}

extension PortProbe {
  /// - Parameter mesh: the service behind the port, if the port is in Swarm's routing mesh.
  func through(_ mesh: MeshService?) -> any Probe {
    guard let mesh else { return self }
    return MeshPortProbe(service: mesh) { await self.check() }
  }
}

struct HTTPProbe: PortProbe {
  private let check: ClusterConfiguration.HTTPCheck
  private let timeout: Duration
  private let request: HTTPRequest
  let changes: ChangeWatch?

  init(_ check: ClusterConfiguration.HTTPCheck, timeout: Duration) {
    self.check = check
    self.timeout = timeout
    let name = check.host ?? check.service.host
    let endpoint = check.socket.map { .unix(path: $0) } ?? check.service.endpoint
    var request = HTTPRequest(endpoint: endpoint, target: check.target)
    if check.isSecure { request.tls = TLSVerifier(verifies: check.verifies, name: name) }
    request.host = check.host ?? check.authority
    request.method = check.method
    request.text = check.body ?? ""
    self.request = request
    changes = check.socket.map(ChangeWatch.file) ?? .listeners(on: check.service.port)
  }

  func check() async -> CheckResult {
    do throws(ConnectionFailure) {
      return result(for: try await request.ask(within: timeout))
    } catch {
      return CheckResult(error, of: check.socket ?? "\(check.service)", timeout: timeout)
    }
  }

  private func result(for response: HTTPResponse) -> CheckResult {
    let status = "HTTP status \(response.status)"
    guard check.statuses.contains(where: { $0.contains(response.status) }) else {
      let words = lastLine(of: response.body.prefix(200)).map { line in ": " + ProgramOutput.quoted(line) } ?? ""
      // A web server's own error page only repeats the status, in HTML.
      let isWorthQuoting = response.status >= 400 && response.body.first != UInt8(ascii: "<")
      return CheckResult(.failure, status + (isWorthQuoting ? words : ""))
    }
    guard response.containsText else {
      return CheckResult(.failure, "\(status), but the response does not contain \"\(request.text)\"")
    }
    return CheckResult(.success, status)
  }
}

struct TCPProbe: PortProbe {
  let service: ClusterConfiguration.Service
  let timeout: Duration
  let changes: ChangeWatch?

  init(service: ClusterConfiguration.Service, timeout: Duration) {
    (self.service, self.timeout, changes) = (service, timeout, .listeners(on: service.port))
  }

  func check() async -> CheckResult {
    do throws(ConnectionFailure) {
      try await service.endpoint.checkConnection(within: timeout)
      return CheckResult(.success, "\(service) accepts connections")
    } catch {
      return CheckResult(error, of: "\(service)", timeout: timeout)
    }
  }
}

extension ClusterConfiguration.Service {
  fileprivate var endpoint: ServiceEndpoint { .tcp(host: host, port: port) }
}

extension CheckResult {
  fileprivate init(_ failure: ConnectionFailure, of service: String, timeout: Duration) {
    if failure == .timeout {
      self.init(.timeout, "no response within \(timeout.inWords)")
    } else {
      self.init(failure.code == ETIMEDOUT ? .timeout : .failure, "\(service): \(failure.reason)")
    }
  }
}
