// A node's report as records of the channel between nodes. Channel.md lists their fields.
//
// A version may add kinds and append fields, and never changes one. What this version does not understand is skipped.

import NetworkTypes
import TextOutput
import VRRP

extension NodeReport {
  /// The transitions come last, because a status that is too long loses its end.
  package var records: [Record] {
    let node = Record(.node) { fields in
      fields.flags(health.isHealthy, isDrained, isStopped == true)
      fields.text(version)
      fields.text(digest)
    }
    return [node] + health.problems.map(\.record) + trackers.map(\.record) + virtualRouters.map(\.record)
      + (moves ?? []).map(\.record) + (transitions ?? []).map(\.record)
  }

  /// Nil if the records do not describe a node. The result is not ``checked(nodes:virtualRouters:)`` yet.
  package init?(_ records: [Record]) {
    let nodes = records.all(.node) { fields in try (fields.flags(), fields.text(), fields.optionalText()) }
    guard let (flags, version, digest) = nodes.first else { return nil }
    self.version = version
    self.digest = digest
    health = NodeHealth(isHealthy: flags[0], problems: records.all(.problem, Problem.init(fields:)))
    isDrained = flags[1]
    isStopped = flags[2] ? true : nil
    virtualRouters = records.all(.role, Role.init(fields:))
    trackers = records.all(.tracker, TrackerResult.init(fields:))
    moves = records.all(.move, AddressMove.init(fields:))
    transitions = records.all(.transition, ControlEvent.init(fields:))
  }
}

extension NodeReport.Role {
  fileprivate var record: Record {
    Record(.role) { fields in
      fields.text(name)
      fields.text(state.rawValue)
      fields.number(UInt8(clamping: effectivePriority))
      fields.number(UInt32(clamping: began ?? 0))
      fields.text(activeNode)
      fields.text(problem)
      fields.flags(impact == .outage, impact == .unknown, isChosen)
    }
  }

  fileprivate init(fields: inout FieldReader) throws {
    name = try fields.text()
    state = try FieldReader.valid(StateName(rawValue: fields.text()))
    effectivePriority = try Int(fields.number(UInt8.self))
    let seconds = try fields.number(UInt32.self)
    began = seconds == 0 ? nil : Int(seconds)
    activeNode = try fields.optionalText()
    problem = try fields.optionalText()
    let flags = try? fields.flags()
    impact = flags?[0] ?? (problem != nil) ? .outage : flags?[1] == true ? .unknown : .harmless
    isChosen = flags?[2] ?? false
  }
}

extension NodeReport.TrackerResult {
  fileprivate var record: Record {
    Record(.tracker) { fields in
      fields.text(name)
      fields.flags(isUp)
      fields.text(detail)
    }
  }

  fileprivate init(fields: inout FieldReader) throws {
    name = try fields.text()
    isUp = try fields.flags()[0]
    detail = try fields.optionalText()
  }
}

/// Without a severity and commands: the receiver judges, and what another node says must not end up in an admin's shell.
extension Problem {
  fileprivate var record: Record {
    Record(.problem) { fields in
      for field in [kind.rawValue, virtualRouter, address, subject, text, fix.advice, peer] { fields.text(field) }
    }
  }

  fileprivate init(fields: inout FieldReader) throws {
    try self.init(
      Kind(rawValue: fields.text()), virtualRouter: fields.optionalText(), address: fields.optionalText(),
      subject: fields.optionalText(), fields.text(), advice: fields.optionalText())
    peer = try? fields.optionalText()
  }
}

extension ControlEvent {
  fileprivate var record: Record {
    Record(.transition) { fields in
      for field in [time, message, virtualRouter, family?.rawValue, from?.rawValue, to?.rawValue] {
        fields.text(field)
      }
    }
  }

  fileprivate init(fields: inout FieldReader) throws {
    try self.init(
      time: fields.text(), kind: .transition, message: fields.text(), virtualRouter: fields.optionalText(),
      family: IPFamily(rawValue: fields.text()), from: StateName(rawValue: fields.text()),
      to: StateName(rawValue: fields.text()))
  }
}

extension AddressMove {
  fileprivate var record: Record {
    Record(.move) { fields in
      for field in [time, virtualRouter, from, to, cause] { fields.text(field) }
      fields.milliseconds(silence?.wrappedValue ?? .zero)
      fields.flags(served != nil, served == true)
    }
  }

  fileprivate init(fields: inout FieldReader) throws {
    try self.init(
      time: fields.text(), virtualRouter: fields.text(), from: fields.optionalText(), to: fields.optionalText(),
      cause: fields.text())
    let duration = (try? fields.milliseconds()) ?? .zero
    silence = duration > .zero ? Seconds(wrappedValue: duration) : nil
    if let flags = try? fields.flags(), flags[0] { served = flags[1] }
  }
}
