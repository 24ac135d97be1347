import Status
import TextOutput

/// Renders an event as one line, for people or as JSON. Pure.
struct EventLine {
  private let event: ControlEvent

  init(_ event: ControlEvent) { self.event = event }

  /// The line, which ends with a newline.
  func output(asJSON: Bool, _ style: TextStyle) throws -> String {
    (asJSON ? try JSON.line(event) : text(style)) + "\n"
  }

  func text(_ style: TextStyle) -> String {
    // Only transitions of other nodes have a name.
    var message = event.message
    if event.kind == .transition, let node = event.node { message = "\(node): \(message)" }
    return style(printable(event.time), .dim) + "  " + style(printable(message), tone)
  }

  private var tone: Tone {
    if event.to == .active { return .good }
    if event.to == .initialize || event.up == false { return .bad }
    return event.up == true ? .good : .plain
  }
}
