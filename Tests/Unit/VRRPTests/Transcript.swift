// Runs a script with a virtual router and writes down what it does, so that a test is readable text:
//
//     0s startup                                    an event, and when it happens
//       initialize → backup: startup                the resulting actions, in order
//       = backup, Active_Down_Timer 3.609375s       the state afterwards, with its timers
//     3.609375s deadline
//       send 100 every 1s of 10.0.0.39 to all
//       …
//
// The whole text is compared with the router's output. Text after `#` is a comment.

import NetworkTypes
import ProtocolFixtures
import Testing
import VRRP

/// Expects that a virtual router with this configuration does exactly what the transcript says.
///
/// - Parameter files: the configurations that `reconfigure NAME` refers to.
func expectTranscript(
  of configuration: VirtualRouterConfiguration, files: [String: VirtualRouterConfiguration] = [:], _ golden: String,
  sourceLocation: SourceLocation = #_sourceLocation
) {
  var player = TranscriptPlayer(router: VirtualRouter(configuration: configuration), files: files)
  let expected = golden.split(separator: "\n", omittingEmptySubsequences: true).map(withoutComment)
    .filter { !$0.isEmpty }
  var actual: [String] = []
  for line in expected where !line.hasPrefix(" ") {
    actual.append(line)
    actual += player.play(line).map { "  " + $0 }
  }
  #expect(
    actual == expected, "The machine's own transcript:\n\(actual.joined(separator: "\n"))",
    sourceLocation: sourceLocation)
}

private func withoutComment(_ line: Substring) -> String {
  var text = line.prefix { $0 != "#" }
  while text.last == " " { text.removeLast() }
  return String(text)
}

struct TranscriptPlayer {
  var router: VirtualRouter
  var files: [String: VirtualRouterConfiguration] = [:]

  /// Passes the event in this line to the router, and returns the actions and the state.
  mutating func play(_ line: String) -> [String] {
    let words = line.split(separator: " ").map(String.init)
    guard words.count >= 2, let time = seconds(words[0]), let event = event(words.dropFirst(), at: at(time)) else {
      return ["the test can not read this line"]
    }
    return router.handle(event, at: at(time)).map(text) + ["= " + text(router.state)]
  }

  /// `startup`, `shutdown`, `deadline`, `priority 80`, `reconfigure NAME`,
  /// `hear 200 from high`, `hear 200 every 30ms from high over ipv6`, `hear 50 from low with hellos`,
  /// `told active 50 by low`, `told backup 200 by high request`.
  private func event(_ words: ArraySlice<String>, at time: Instant) -> VirtualRouter.Event? {
    func word(after key: String) -> String? {
      words.firstIndex(of: key).flatMap { words.indices.contains($0 + 1) ? words[$0 + 1] : nil }
    }
    switch words.first {
    case "startup": return .startup
    case "resume": return .resume
    case "shutdown": return .shutdown(.stopped)
    case "drain": return .shutdown(.drained(isForced: true))
    case "resign": return .resign
    case "told": return report(words, at: time).map { .member($0) }
    case "answered": return .answered
    case "contest": return .addressConflict
    case "lose": return .shutdown(.interfaceDown(word(after: "lose") ?? ""))
    case "deadline": return .deadline
    case "priority": return word(after: "priority").flatMap { UInt8($0) }.map { .priorityChanged(priority($0)) }
    case "reconfigure": return word(after: "reconfigure").flatMap { files[$0] }.map { .reconfigured($0) }
    case "hear":
      guard let field = word(after: "hear").flatMap({ UInt8($0) }), let node = word(after: "from"),
        let interval = seconds(word(after: "every") ?? "1s")
      else { return nil }
      var received = advertisement(
        field, from: node, over: IPFamily(rawValue: word(after: "over") ?? "ipv4") ?? .ipv4,
        every: Int(interval / .milliseconds(10)))
      received.sendsHellos = words.contains("hellos")
      return .advertisement(received)
    default: return nil
    }
  }

  /// What a member says in a hello. `unnamed`: its file does not name this node. `deaf`: it has not received this node's hellos
  /// for five seconds.
  private func report(_ words: ArraySlice<String>, at time: Instant) -> MemberReport? {
    let words = Array(words)
    guard words.count >= 5, let field = UInt8(words[2]) else { return nil }
    return MemberReport(
      address: primaryAddress(of: words[4], .ipv4),
      role: words[1] == "active" ? .active(AdvertisedPriority(fieldValue: field)) : .backup(priority(field)),
      healthyPriority: priority(max(field, 1)), interval: .oneSecond, advertised: time, time: time,
      received: words.contains("deaf") ? time - .seconds(5) : time, namesThisNode: !words.contains("unnamed"),
      isRequest: words.contains("request"), isConsent: words.contains("consent"))
  }
}

// MARK: - Durations as text

/// Reads `1.25s` or `30ms`, exactly.
private func seconds(_ text: String) -> Duration? {
  let unit: Duration = text.hasSuffix("ms") ? .milliseconds(1) : .seconds(1)
  let number = text.dropLast(text.hasSuffix("ms") ? 2 : 1).split(separator: ".", omittingEmptySubsequences: false)
  guard text.hasSuffix("s"), number.count <= 2, let whole = Int(number[0]) else { return nil }
  guard number.count == 2 else { return unit * whole }
  guard let fraction = Int(number[1]) else { return nil }
  return unit * whole + unit * fraction / (0..<number[1].count).reduce(1) { product, _ in product * 10 }
}

/// `1.25s`, exactly.
func text(_ time: Duration) -> String {
  let (whole, attoseconds) = time.components
  guard attoseconds != 0 else { return "\(whole)s" }
  let digits = String(attoseconds)
  var fraction = String(repeating: "0", count: 18 - digits.count) + digits
  while fraction.last == "0" { fraction.removeLast() }
  return "\(whole).\(fraction)s"
}

private func text(_ instant: Instant) -> String { text(instant.sinceBoot) }

private func text(_ state: VirtualRouter.State) -> String {
  switch state {
  case .initialize: return "initialize"
  case .backup(let backup):
    let expectation =
      switch backup.expectation {
      case .silence: ""
      case .released(let router): ", \(node(router.address)) released"
      case .preemption(let router): ", will preempt \(node(router.address))"
      }
    let request = backup.request.map { ", asks \(node($0.holder.address)) at \(text($0.next))" } ?? ""
    return "backup, Active_Down_Timer \(text(backup.activeDownTimer)) at \(backup.activeAdverInterval)" + expectation
      + request
  case .active(let active):
    if let pendingRelease = active.pendingRelease { return "active, leaves at \(text(pendingRelease.until))" }
    if active.awaitsSuccessor { return "active until anyone takes over, Adver_Timer \(text(active.adverTimer))" }
    return "active, Adver_Timer \(text(active.adverTimer))"
      + ", announces \(text(active.announcements.next))"
  }
}

private func text(_ action: VirtualRouter.Action) -> String {
  switch action {
  case .sendAdvertisement(let advertisement, let recipients):
    let to =
      switch recipients {
      case .everyone: "all"
      case .only(let address): "\(node(address)) at \(address)"
      }
    let addresses = advertisement.addresses.map(\.description).joined(separator: " ")
    return "send \(advertisement.priority.fieldValue) every \(advertisement.interval) of \(addresses) to \(to)"
  case .installAddresses(let addresses): return "install \(text(addresses))"
  case .renewAddresses(let addresses): return "renew \(text(addresses))"
  case .removeAddresses(let addresses): return "remove \(text(addresses))"
  case .removeKeepingConnections(let addresses): return "retire \(text(addresses))"
  case .forwardConnections(let addresses, let peer):
    return "forward connections to \(text(addresses)) to \(node(peer))"
  case .announceAddresses(let addresses): return "announce \(text(addresses))"
  case .announceForPeer(let addresses, let peer): return "commend \(text(addresses)) at \(node(peer))"
  case .request(let holder): return "ask \(node(holder))"
  case .consent(let successor): return "let \(node(successor)) take over"
  case .transition(let transition):
    return "\(transition.from.rawValue) → \(transition.to.rawValue): \(text(transition.reason))"
  }
}

private func text(_ addresses: [VirtualAddress]) -> String {
  addresses.map { "\($0.address)" + ($0.interface.map { "@" + $0 } ?? "") }.joined(separator: " ")
}

private func text(_ reason: Transition.Reason) -> String {
  func words(_ router: ActiveRouter) -> String { "\(node(router.address)) (\(router.priority.fieldValue))" }
  return switch reason {
  case .startup: "startup"
  case .addressOwner: "address owner"
  case .noAdvertisement: "no advertisement"
  case .silence(let router): "silence of \(words(router)) since \(text(router.heard))"
  case .released(let router): "released by \(words(router))"
  case .preemption(let router): "preemption of \(words(router))"
  case .moved(let router): "moved from \(words(router))"
  case .superseded(let router): "superseded by \(words(router))"
  case .unheard(let router): "not heard by \(words(router)), gives way"
  case .blocker(.stopped): "stopped"
  case .blocker(.drained): "drained"
  case .blocker(.interfaceDown(let name)): "\(name) is down"
  case .absence(let duration): "absence for \(text(duration))"
  case .noMajority: "no majority"
  case .resumption: "resumption"
  case .blocker(let blocker): "\(blocker)"
  }
}

private func node(_ address: IPAddress) -> String {
  primaryAddresses.first { $0.value.values.contains(address) }?.key ?? "\(address)"
}
