// The tracker kinds `http` and `tcp`: does a service respond, and with the right answer?

import Configuration
import Glibc
import HTTPClient
import NetworkTypes
import TextOutput
import Watches

/// A check that connects to a port. Several can run at the same time.
protocol PortProbe: Probe {
  func check() async -> CheckResult
}

extension PortProbe {
  /// This probe, or one that repeats it for several tasks of the routing mesh.
  ///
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
    request = check.request(to: check.endpoint)
    changes = check.socket.map(ChangeWatch.file) ?? .listeners(on: check.service.port)
  }

  func check() async -> CheckResult {
    do throws(ConnectionFailure) {
      return check.result(for: try await request.ask(within: timeout))
    } catch {
      return CheckResult(error, of: check.socket ?? "\(check.service)", timeout: timeout)
    }
  }
}

extension ClusterConfiguration.HTTPCheck {
  /// The size of the longest error response that is quoted.
  private static let maxQuotedBytes = 200
  /// RFC 9110 §15.5.2
  private static let unauthorized: Int = 401

  fileprivate var endpoint: ServiceEndpoint { socket.map(ServiceEndpoint.unix) ?? service.endpoint }

  /// A response that passes the check, although a proxy can send it without asking the application.
  public enum BlindSpot: Sendable {
    case redirect(to: ClusterConfiguration.HTTPCheck)
    case login
  }

  /// Sends the request. Nil if the check fails, or if nothing suggests that the proxy has answered by itself.
  public func blindSpot(within timeout: Duration) async -> BlindSpot? {
    guard let response = try? await request(to: endpoint).ask(within: timeout),
      result(for: response).verdict == .success
    else { return nil }
    return response.status == Self.unauthorized ? .login : redirectWithinSite(in: response).map(BlindSpot.redirect)
  }

  /// Sends the request of a check that has no options yet, whatever the server's certificate is. Nil unless the server
  /// asks for a login, or redirects to another spelling of the same page, which a check can ask for instead.
  public func blindSpotOfPlainURL(within timeout: Duration) async -> BlindSpot? {
    var lenient = self
    lenient.verifies = false
    guard let response = try? await lenient.request(to: endpoint).ask(within: timeout) else { return nil }
    if response.status == Self.unauthorized { return .login }
    guard let destination = redirectWithinSite(in: response) else { return nil }
    return destination.askedName == askedName || differsOnlyInWWW(from: destination) ? .redirect(to: destination) : nil
  }

  /// What to check instead of a URL that the proxy redirects.
  public func cure(forRedirectTo site: Self) -> String {
    var direct = site
    direct.service.host = service.host
    direct.target = target
    let hostKey = site.service.siteName.map { "`host: \($0)`" } ?? "your site's name in `host`"
    var advice = "if this host serves that site, check \(direct.url) instead, with \(hostKey) beside `url`"
    if site.isSecure { advice += ", and `verify: false` if the hosts do not trust the certificate's issuer" }
    if statuses.contains(404...404) { advice += "; remove 404 from `status`" }
    if direct.service != service { advice += "; use port \(site.service.port) in the virtual router's `verify`" }
    guard target == "/ping" else { return advice }
    let tutorial: String = "/usr/share/doc/vipd/tutorials/SwarmManagers.md"
    let settings: String = "the settings under \"If you already run Traefik\" in the tutorial \(tutorial)"
    return "if this is Traefik, keep the check, and give Traefik all of \(settings); otherwise, \(advice)"
  }

  /// The name or address that the request asks for.
  private var askedName: String { (host.map { String($0.prefix { $0 != ":" }) } ?? service.host).lowercased() }

  private func differsOnlyInWWW(from other: Self) -> Bool {
    other.askedName == "www.\(askedName)" || askedName == "www.\(other.askedName)"
  }

  /// The URL of a redirect to HTTPS, or to the same name with or without `www.`. Nil if `status` lists only redirects.
  ///
  /// Such a redirect names the same page or the front page. One to a login names another page, or has a fragment.
  private func redirectWithinSite(in response: HTTPResponse) -> Self? {
    let expectsRedirect = statuses.allSatisfy { $0.lowerBound >= 300 && $0.upperBound < 400 }
    guard !expectsRedirect, (300..<400).contains(response.status),
      let location = response.location, !location.contains("#"), let destination = Self(url: location),
      [target[...], target.prefix { $0 != "?" }, "/"].contains(destination.target[...])
    else { return nil }
    guard destination.isSecure == isSecure else { return destination.isSecure ? destination : nil }
    return differsOnlyInWWW(from: destination) ? destination : nil
  }

  fileprivate func request(to endpoint: ServiceEndpoint) -> HTTPRequest {
    var request = HTTPRequest(endpoint: endpoint, target: target)
    if isSecure { request.tls = TLSVerifier(verifies: verifies, name: host ?? service.host) }
    request.host = host ?? authority
    request.method = method
    request.text = body ?? ""
    return request
  }

  fileprivate func result(for response: HTTPResponse) -> CheckResult {
    let status = "HTTP status \(response.status)"
    guard statuses.contains(where: { $0.contains(response.status) }) else {
      let rejection: TrackerReport.Rejection? = (400...499).contains(response.status) ? .clientError : nil
      // A web server's own error page only repeats the status, in HTML.
      let isWorthQuoting = response.status >= 400 && response.body.first != UInt8(ascii: "<")
      // In a longer response, vipd cannot know which line has the cause.
      let isOneLine =
        response.body.count < Self.maxQuotedBytes && response.body.split(separator: UInt8(ascii: "\n")).count == 1
      guard isWorthQuoting, isOneLine, let line = lastLine(of: response.body[...]) else {
        return CheckResult(.failure, status, rejection: rejection, httpStatus: response.status)
      }
      return CheckResult(
        .failure, "\(status): \(ProgramOutput.quoted(line))", rejection: rejection, httpStatus: response.status)
    }
    guard response.containsText else {
      return CheckResult(.failure, "\(status), but the response does not contain \(ProgramOutput.quoted(body ?? ""))")
    }
    var result = CheckResult(.success, status)
    // From another host, such as a gateway, a redirect proves enough.
    if service.isLoopback { result.redirect = redirectWithinSite(in: response)?.url }
    return result
  }
}

struct TCPProbe: PortProbe {
  let service: HostAndPort
  let timeout: Duration
  let changes: ChangeWatch?

  init(service: HostAndPort, timeout: Duration) {
    self.service = service
    self.timeout = timeout
    changes = .listeners(on: service.port)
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

/// The HTTP or TCP check of `verify`, which connects to one virtual address as a client does.
public struct OutsideProbe: Sendable {
  /// The failure that lost packets cause.
  public static let timeout: String = "times out"

  public let address: IPAddress
  private let endpoint: ServiceEndpoint
  private var http: (check: ClusterConfiguration.HTTPCheck, request: HTTPRequest)?

  public init(_ check: ClusterConfiguration.OutsideCheck, of address: IPAddress) {
    self.address = address
    endpoint = .tcp(host: address.description, port: check.port)
    if case .http(let check) = check { http = (check, check.request(to: endpoint)) }
  }

  /// Connects once. Returns nil on success, and otherwise the rest of a sentence that begins with "port 443".
  public func failure(within timeout: Duration) async -> String? {
    do throws(ConnectionFailure) {
      guard let http else {
        try await endpoint.checkConnection(within: timeout)
        return nil
      }
      let result = http.check.result(for: try await http.request.ask(within: timeout))
      return result.verdict == .success ? nil : "returns an unexpected response (\(result.detail))"
    } catch {
      switch error.code {
      case ETIMEDOUT: return Self.timeout
      case EHOSTUNREACH: return "cannot be reached"
      case ECONNREFUSED: return "refuses connections"
      default: return "fails (\(oneLine(error.reason)))"
      }
    }
  }
}

extension HostAndPort {
  fileprivate var endpoint: ServiceEndpoint { .tcp(host: host, port: port) }
}

extension CheckResult {
  fileprivate init(_ failure: ConnectionFailure, of service: String, timeout: Duration) {
    if failure == .timeout {
      self.init(.timeout, "no response within \(timeout.inWords)")
    } else {
      self.init(
        failure.code == ETIMEDOUT ? .timeout : .failure, "\(service): \(failure.reason)",
        rejection: failure.isTLSError ? .tlsError : nil)
    }
  }
}
