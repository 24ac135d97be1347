// A ballot on the wire: the end of a hello, which signs it and carries it on every network of the cluster.

import NetworkTypes

public struct RouterBallot: Sendable, Hashable {
  public var vrid: VRID
  public var content: Ballot

  public init(_ content: Ballot, for vrid: VRID) { (self.content, self.vrid) = (content, vrid) }

  func write(to bytes: inout [UInt8]) {
    bytes += [vrid.rawValue, content.flags.rawValue, content.priority?.rawValue ?? 0]
    for stamp in [content.stamp, content.echo] {
      bytes.append(bigEndian: stamp.run)
      bytes.append(bigEndian: stamp.microseconds)
    }
    bytes.append(bigEndian: content.promisedTo?.mapped ?? 0)
    bytes.append(bigEndian: UInt32(clamping: content.term.attoseconds / 1_000_000_000_000_000))
    bytes.append(bigEndian: content.list)
  }

  init?(_ rest: inout Reader) {
    guard let vrid = rest.takeNumber(1).flatMap({ VRID(rawValue: UInt8($0)) }), let flags = rest.takeNumber(1),
      let priority = rest.takeNumber(1), let stamp = rest.takeStamp(), let echo = rest.takeStamp(),
      let promisedTo = rest.takeAddress(), let term = rest.takeNumber(4), let list = rest.takeNumber(8)
    else { return nil }
    self.vrid = vrid
    content = Ballot(
      stamp: stamp, echo: echo, flags: Ballot.Flags(rawValue: UInt8(flags)),
      priority: Priority(rawValue: UInt8(priority)),
      promisedTo: promisedTo.isUnicast ? promisedTo : nil, term: .milliseconds(Int64(term)), list: list)
  }
}

extension Reader {
  fileprivate mutating func takeStamp() -> Ballot.Stamp? {
    guard let run = takeNumber(8), let microseconds = takeNumber(8) else { return nil }
    return Ballot.Stamp(run: run, microseconds: microseconds)
  }
}
