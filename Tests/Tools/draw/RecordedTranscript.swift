/// Reads a transcript: which node held an address when, which node each client found, and what happened.
struct RecordedTranscript {
  struct Span {
    var subject: String
    var begin: Double
    var end: Double
    /// The node that a client found.
    var target: String?
  }

  struct Moment {
    var time: Double
    /// Whether it was done to the cluster, and not by it.
    var isExternal: Bool
    var words: String
  }

  /// In the order of appearance.
  private(set) var nodes: [String] = []
  private(set) var clients: [String] = []
  private(set) var holdings: [Span] = []
  private(set) var findings: [Span] = []
  /// Partitions of the network, with the hosts on each side.
  private(set) var partitions: [(begin: Double, end: Double, sides: [[String]])] = []
  /// External events, and what became of the address.
  private(set) var moments: [Moment] = []

  init(_ text: Substring) {
    var open: [String: Span] = [:]
    var found: [String: Span] = [:]
    for line in text.split(separator: "\n") {
      let words = line.split(separator: " ", maxSplits: 2, omittingEmptySubsequences: true)
      guard words.count == 3, let time = Double(words[0]) else { continue }
      let subject = String(words[1])
      let rest = String(words[2].drop { $0 == " " })
      if subject == "**" {
        moments.append(Moment(time: time, isExternal: true, words: Self.sentence(for: rest)))
        if rest.hasPrefix("partition ") {
          let sides = rest.dropFirst("partition ".count).split(separator: "|").map {
            $0.split(separator: " ").map(String.init)
          }
          partitions.append((time, .infinity, sides))
        } else if rest == "heal", let last = partitions.indices.last {
          partitions[last].end = min(partitions[last].end, time)
        }
        // A host that dies loses its addresses. A killed vipd leaves them behind.
        if rest.hasPrefix("crash "), let node = rest.split(separator: " ").last.map(String.init) {
          close(&open, node, at: time)
        }
      } else if let place = rest.firstRange(of: "finds "), place.lowerBound == rest.startIndex {
        note(subject, in: \.clients)
        close(&found, subject, at: time, into: \.findings)
        found[subject] = Span(
          subject: subject, begin: time, end: .infinity, target: rest.split(separator: " ").last.map(String.init))
      } else {
        note(subject, in: \.nodes)
        let verb = rest.split(separator: " ").dropFirst().first.map(String.init) ?? ""
        switch verb {
        case "installs" where open[subject] == nil:
          open[subject] = Span(subject: subject, begin: time, end: .infinity)
          moments.append(Moment(time: time, isExternal: false, words: "\(subject) takes the address"))
        case "loses":
          close(&open, subject, at: time)
          moments.append(
            Moment(
              time: time, isExternal: false, words: "the lease ends, and the kernel of \(subject) removes the address"))
        case "removes": close(&open, subject, at: time)
        default: break
        }
      }
    }
    // Sorted, so that a picture is the same each time.
    holdings += open.values.sorted { $0.subject < $1.subject }
    findings += found.values.sorted { $0.subject < $1.subject }
  }

  /// An external event in an admin's words.
  private static func sentence(for event: String) -> String {
    let words = event.split(separator: " ").map(String.init)
    let last = words[words.count - 1]
    return switch words[0] {
    case "crash": "the host \(last) dies"
    case "start": "vipd starts on \(last)"
    case "stop": "vipd is stopped on \(last)"
    case "kill": "vipd is killed on \(last)"
    case "freeze": "vipd hangs on \(last)"
    case "tracker": "the \(words[1]) on \(words[3]) \(last == "up" ? "recovers" : "fails")"
    case "block": "the firewall of \(last) drops VRRP"
    case "cut": "packets from \(words[1]) to \(last) are lost"
    case "partition": "the network splits: " + words.dropFirst().joined(separator: " ")
    case "heal": "the network heals"
    default: event
    }
  }

  /// The times when a partition separates a client from a node.
  func separations(of client: String, from node: String) -> [(begin: Double, end: Double)] {
    partitions.filter { partition in
      !partition.sides.contains { $0.contains(client) && $0.contains(node) }
    }.map { ($0.begin, $0.end) }
  }

  private mutating func note(_ subject: String, in list: WritableKeyPath<Self, [String]>) {
    if !self[keyPath: list].contains(subject) { self[keyPath: list].append(subject) }
  }

  private mutating func close(
    _ open: inout [String: Span], _ subject: String, at time: Double,
    into list: WritableKeyPath<Self, [Span]> = \.holdings
  ) {
    guard var span = open.removeValue(forKey: subject) else { return }
    span.end = time
    self[keyPath: list].append(span)
  }
}
