import Status
import TextOutput

extension ControlEvent {
  /// The event as one line, for people or as JSON. It ends with a newline.
  func line(asJSON: Bool, _ style: TextStyle) throws -> String {
    (asJSON ? try JSON.line(self) : text(style)) + "\n"
  }

  func text(_ style: TextStyle) -> String {
    // Only transitions of other nodes have a name.
    var shown = message
    if kind == .transition, let node { shown = "\(node): \(message)" }
    return style(printable(time), .dim) + "  " + style(printable(shown), tone)
  }

  private var tone: Tone {
    if to == .active { return .good }
    if to == .initialize || up == false { return .bad }
    return up == true ? .good : .plain
  }
}
