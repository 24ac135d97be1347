import Configuration
import HTTPClient
import HostTools
import NetworkTypes
import ProblemTypes
import Watches

/// Decides when to ask Docker about labels: after each of its events, and now and then in case one was missed.
///
/// A failover waits only for the list of this host's containers. The Swarm may hang for 20 s, so its requests have
/// their own connection, and the loop goes on without their answer.
///
/// A round is one pass of the loop: ask for the containers, ask the Swarm, and report what has changed. The "slow
/// request" fetches what no failover needs: the Swarm's labels, and hints about misspelled labels.
public struct LabelWatch {
  /// The time between two rounds while nothing happens.
  private static let idleInterval = Duration.seconds(10)
  /// The time between two rounds while a service fails. Docker has no events for the Swarm's tasks.
  private static let failureInterval = Duration.seconds(3)
  /// The time between two rounds while an answer may be out of date. The Swarm is never asked more often.
  private static let busyInterval = Duration.seconds(1)
  /// How long a round waits for the Swarm.
  private static let swarmTimeout = Duration.milliseconds(100)
  /// After this time, a missing answer is a failure.
  private static let maxSilence = Duration.seconds(10)

  private let reader = ContainerLabelReader(Engine())
  private var ledger: LabelLedger
  private var events: EngineEvents
  /// The request for containers that Docker has not answered yet; nil if there is none.
  private var containerRequest: Run<Result<ContainerLabels, ConnectionFailure>>?
  private var slowRequest: OpenRequest<SlowResponse>
  private var nextSlowRequest = Instant.now()
  private var lastReport: LabelReport?

  /// What no failover waits for.
  private struct SlowResponse {
    var swarm: Result<SwarmLabels, ConnectionFailure>
    var misspellings: [Problem]
  }

  /// - Parameters:
  ///   - known: the services of an earlier report, which apply until Docker answers.
  ///   - nodes: the names and the addresses of vipd's nodes.
  public init(known: [LabeledService], nodes: Set<String>) {
    ledger = LabelLedger(known: known)
    events = EngineEvents(of: reader.engine, about: .everything)
    let swarm = SwarmClient(Engine())
    let proofreader = ContainerLabelReader(swarm.engine)
    slowRequest = OpenRequest(timeout: Self.swarmTimeout) {
      Run {
        let labels = await attempt { () throws(ConnectionFailure) in try await swarm.labels(vipdNodes: nodes) }
        return SlowResponse(swarm: labels, misspellings: await proofreader.misspellings())
      }
    }
  }

  /// Reports each change, until the task is canceled.
  public consuming func run(report: (LabelReport) -> Void) async {
    var wasWoken = false
    var lastEvent = Instant.now()
    while !Task.isCancelled {
      let begin = Instant.now()
      // Docker reports some events before its lists show them, and a request that is still open may predate one.
      if wasWoken || events.watch == nil { lastEvent = begin }
      let mayMissChange = begin - lastEvent < Self.busyInterval * 2 || containerRequest != nil
      await askForContainers()
      publish(to: report)
      let hasSwarmChanged = await askSwarm()
      if hasSwarmChanged {
        await askForContainers()
      }
      publish(to: report)
      wasWoken = await rest(for: mayMissChange ? Self.busyInterval : regularInterval, afterWork: .now() - begin)
    }
    containerRequest?.cancel()
    slowRequest.cancel()
  }

  private mutating func askForContainers() async {
    let request =
      containerRequest
      ?? Run { [reader, swarm = ledger.swarm, known = ledger.services] in
        await attempt { () throws(ConnectionFailure) in try await reader.read(besides: swarm, known: known) }
      }
    var response = await request.outcome(within: Self.busyInterval)
    containerRequest = response == nil ? request : nil
    if response == nil, request.age > Self.maxSilence {
      response = .failure(ConnectionFailure(reason: "dockerd does not respond"))
    }
    // A silence has begun with the request.
    let time: Instant = containerRequest == nil ? .now() : .now() - request.age
    if let response { ledger.record(response, at: time) }
    events.renew(isHealthy: (try? response?.get()) != nil)
  }

  /// - Returns: Whether the Swarm's services or this host's role have changed, so that the containers must be listed
  ///   again.
  private mutating func askSwarm() async -> Bool {
    // An open request for containers names the services that are known now.
    guard containerRequest == nil, nextSlowRequest <= .now() else { return false }
    nextSlowRequest = .now() + Self.busyInterval
    let before = ledger.swarm
    if let response = await slowRequest.response() {
      ledger.record(response.swarm, at: .now())
      ledger.misspellings = response.misspellings
    } else if slowRequest.age > Self.maxSilence {
      let silence = ConnectionFailure(reason: "the Swarm does not respond")
      ledger.record(Result<SwarmLabels, _>.failure(silence), at: .now())
    }
    return ledger.swarm.services != before.services || ledger.swarm.isManager != before.isManager
  }

  private mutating func publish(to receiver: (LabelReport) -> Void) {
    let report = ledger.report(at: .now())
    if report != lastReport, !Task.isCancelled { receiver(report) }
    lastReport = report
  }

  private var regularInterval: Duration {
    guard let lastReport, containerRequest == nil, !slowRequest.isOpen else { return Self.busyInterval }
    let isFailing =
      lastReport.problems.contains { $0.kind == .swarm } || lastReport.health.values.contains { $0.state == .failed }
    return isFailing ? Self.failureInterval : Self.idleInterval
  }

  /// - Returns: Whether an event, or the end of a container's process, has ended the rest.
  private func rest(for interval: Duration, afterWork work: Duration) async -> Bool {
    // A storm of events must not keep Docker busy.
    let backoff = min(max(ChangeWatch.minInterval, work * 2), Self.busyInterval / 4)
    await sleep(until: .now() + backoff)
    return await events.wait(for: ledger.watchedProcesses, until: .now() + interval, using: DispatchWaiting())
  }
}

/// `Result(catching:)` for a request.
private func attempt<Value>(_ request: () async throws(ConnectionFailure) -> Value) async -> Result<
  Value, ConnectionFailure
> {
  do {
    return .success(try await request())
  } catch {
    return .failure(error)
  }
}
