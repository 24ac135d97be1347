// The requests that vipctl sends to vipd.

import ControlAPI
import HTTPClient
import TextOutput

struct ControlClient: Sendable {
  let endpoint: ServiceEndpoint
  let timeout: Duration

  init(_ endpoint: ServiceEndpoint, timeout: Duration) {
    self.endpoint = endpoint
    self.timeout = timeout
  }

  func status() async throws(ClientFailure) -> NodeStatus { try decode(try await statusJSON()) }

  /// The status as the daemon wrote it.
  func statusJSON() async throws(ClientFailure) -> [UInt8] { try await send("GET", "/v1/status") }

  func history() async throws(ClientFailure) -> TransitionRecord { try decode(try await send("GET", "/v1/history")) }

  /// - Returns: a description of the changes.
  func reload() async throws(ClientFailure) -> String {
    // Detects a frozen vipd within the normal timeout.
    _ = try await statusJSON()
    return try await withLongTimeout.command("reload")
  }

  /// - Returns: a message with the new holders.
  func drain(for duration: Duration?, force: Bool) async throws(ClientFailure) -> String {
    let query = [duration.map { "for=\($0.components.seconds)" }, force ? "force=true" : nil].compactMap(\.self)
    return try await withLongTimeout.command("drain" + (query.isEmpty ? "" : "?" + query.joined(separator: "&")))
  }

  /// - Returns: a message with the new holder.
  func move(_ addresses: [String], to node: String) async throws(ClientFailure) -> String {
    _ = try await statusJSON()
    return try await withLongTimeout.command("move?to=\(node)" + addresses.map { "&only=\($0)" }.joined())
  }

  func forget(_ node: String) async throws(ClientFailure) -> String { try await command("forget?node=\(node)") }

  func resume() async throws(ClientFailure) -> String { try await command("resume") }

  /// - Returns: a message with the new version.
  func upgrade() async throws(ClientFailure) -> String { try await withLongTimeout.command("upgrade") }

  /// Before vipd responds to these commands, it stops units, or checks new trackers, whose timeout can be an hour.
  private var withLongTimeout: ControlClient { ControlClient(endpoint, timeout: max(timeout, .seconds(3620))) }

  /// - Parameter lastEventID: the last event that is already known; the stream continues after it.
  func events(after lastEventID: String?) async throws(ClientFailure) -> EventStream {
    var request = HTTPRequest(endpoint: endpoint, target: "/v1/events", bodyLimit: .max)
    request.headers["Accept"] = "text/event-stream"
    request.headers["Last-Event-ID"] = lastEventID
    // The server sends something at least every 15 seconds.
    request.idleTimeout = .seconds(40)
    let stream: HTTPStream
    do throws(ConnectionFailure) {
      stream = try await request.stream(within: timeout)
    } catch {
      throw failure(error)
    }
    guard stream.status != 200 else { return EventStream(stream, from: self) }
    var body: [UInt8] = []
    // vipd sends a single line. Another server's response may never end.
    do { for try await chunk in stream.body { if body.count < 4096 { body += chunk } else { break } } } catch {}
    throw rejection(stream.status, body)
  }

  private func command(_ command: String) async throws(ClientFailure) -> String {
    let confirmation: ControlConfirmation = try decode(try await send("POST", "/v1/" + command))
    return confirmation.message
  }

  /// - Returns: the body of a response with status 200.
  private func send(_ method: String, _ path: String) async throws(ClientFailure) -> [UInt8] {
    var request = HTTPRequest(endpoint: endpoint, target: path, bodyLimit: 16 << 20)
    request.method = method
    let response: HTTPResponse
    do throws(ConnectionFailure) {
      response = try await request.ask(within: timeout)
    } catch {
      throw failure(error)
    }
    guard response.status != 200 else { return response.body }
    throw rejection(response.status, response.body)
  }

  private func rejection(_ status: Int, _ body: [UInt8]) -> ClientFailure {
    guard let failure = try? JSON.decode(ControlFailure.self, from: body) else {
      return .notVipd(endpoint, "HTTP status \(status)")
    }
    return .rejected(status: status, failure.error)
  }

  private func decode<Value: Decodable>(_ body: [UInt8]) throws(ClientFailure) -> Value {
    do {
      return try JSON.decode(Value.self, from: body)
    } catch {
      throw .notVipd(endpoint, "\(error)")
    }
  }

  fileprivate func failure(_ failure: ConnectionFailure) -> ClientFailure {
    ClientFailure(failure, endpoint, timeout: timeout)
  }
}

/// Events as they arrive.
final class EventStream {
  private let client: ControlClient
  private var chunks: AsyncThrowingStream<[UInt8], any Error>.Iterator
  private var parser = ServerSentEventParser()
  private var ready: [ServerSentEvent] = []

  fileprivate init(_ stream: HTTPStream, from client: ControlClient) {
    self.client = client
    chunks = stream.body.makeAsyncIterator()
  }

  /// Waits for the next event; nil when the daemon has ended the stream.
  func next() async throws(ClientFailure) -> ServerSentEvent? {
    while ready.isEmpty {
      do {
        guard let chunk = try await chunks.next() else { return nil }
        ready = try parser.append(chunk)
      } catch let error as ConnectionFailure {
        throw client.failure(error)
      } catch {
        throw .notVipd(client.endpoint, "\(error)")
      }
    }
    return ready.removeFirst()
  }
}
