import ArgumentParser
import HostTools
import TextOutput

/// The option `--color`.
struct ColorOptions: ParsableArguments {
  @Option(
    help: ArgumentHelp(
      "When to use colors.",
      discussion: "auto: on a terminal, unless the environment has NO_COLOR or TERM=dumb.", valueName: "when"))
  var color: When = .auto

  enum When: String, ExpressibleByArgument, CaseIterable, Sendable {
    case auto
    case always
    case never
  }

  var style: TextStyle {
    switch color {
    case .always: TextStyle(isColored: true)
    case .never: TextStyle(isColored: false)
    case .auto: TextStyle(isColored: Terminal.wantsColors)
    }
  }
}
