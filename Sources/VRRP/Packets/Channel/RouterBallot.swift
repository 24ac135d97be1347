// A ballot on the wire: a record in an envelope of its own, which travels on every network of the cluster.

import NetworkTypes

public struct RouterBallot: Sendable, Hashable {
  public var vrid: VRID
  public var content: Ballot

  public init(_ content: Ballot, for vrid: VRID) { (self.content, self.vrid) = (content, vrid) }

  public var record: Record {
    Record(.ballot) { fields in
      fields.number(vrid.rawValue)
      fields.number(content.flags.rawValue)
      fields.number(content.priority?.rawValue ?? 0)
      for stamp in [content.stamp, content.echo] {
        fields.number(stamp.run)
        fields.number(stamp.microseconds)
      }
      fields.address(content.promisedTo)
      fields.milliseconds(content.term)
      fields.number(content.list)
    }
  }

  /// The valid ones among the records of an envelope.
  public static func all(in records: [Record]) -> [RouterBallot] { records.all(.ballot, RouterBallot.init(fields:)) }

  private init(fields: inout FieldReader) throws {
    vrid = try FieldReader.valid(VRID(rawValue: fields.number()))
    let flags = try Ballot.Flags(rawValue: fields.number())
    let priority = try Priority(rawValue: fields.number())
    let stamp = try Ballot.Stamp(run: fields.number(), microseconds: fields.number())
    let echo = try Ballot.Stamp(run: fields.number(), microseconds: fields.number())
    let promisee = try fields.address()
    content = try Ballot(
      stamp: stamp, echo: echo, flags: flags, priority: priority, promisedTo: promisee.isUnicast ? promisee : nil,
      term: fields.milliseconds(), list: fields.number())
  }
}
