import Testbed

/// The chart of Benchmarks.md: a pair of bars for each of the highlights.
struct Chart {
  private static let width = 920.0
  private static let margin = 16.0
  private static let rowHeight = 26.0
  private static let barHeight = 10.0
  private static let maxBarLength = 230.0

  /// One measure, with a scale of its own.
  private struct Panel {
    let title: String
    let x: Double
    /// vipd's and keepalived's.
    let values: (CaseResult) -> [Double]
    let label: (Double) -> String
  }

  let report: Report

  private let panels = [
    Panel(
      title: "failed connections", x: 360,
      values: { result in [.vipd, result.bestRival].map { Double(result.median(\.failed, of: $0)) } },
      label: { "\(Int($0))" }),
    Panel(
      title: "seconds without service", x: 640,
      values: { result in [.vipd, result.bestRival].map { result.median(\.secondsWithoutService, of: $0) } },
      label: \.withOneDecimal),
  ]

  /// The name and the style's class of each daemon.
  private let series = [(name: "vipd", style: "n0"), (name: "keepalived, in its better configuration", style: "n2")]

  var svg: String {
    var elements = legend
    var y = 2 * Self.rowHeight
    for section in Highlights.all {
      elements.append(text(section.title, x: Self.margin, y: y, attributes: #"class="ink" font-weight="bold""#))
      elements += panels.map { text($0.title, x: $0.x, y: y, attributes: #"class="quiet""#) }
      y += Self.rowHeight
      let rows = section.rows(in: report)
      for (label, result) in rows {
        elements += row(result, label: label, among: rows.map(\.result), y: y)
        y += Self.rowHeight
      }
      y += Self.margin
    }
    return """
      <svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 \(Self.width) \(y)" font-family="sans-serif" font-size="12">
      \(PictureStyle.sheet)
      <rect class="paper" width="100%" height="100%"/>
      \(elements.joined(separator: "\n"))
      </svg>

      """
  }

  private var legend: [String] {
    var elements = [text("What clients lose. Each section has its own scale.", x: Self.margin, y: Self.margin)]
    for (index, daemon) in series.enumerated() {
      let x = panels[0].x + 80 * Double(index)
      elements.append(bar(x: x, y: Self.margin, length: Self.barHeight, style: daemon.style))
      elements.append(text(daemon.name, x: x + Self.margin, y: Self.margin))
    }
    return elements
  }

  private func row(_ result: CaseResult, label: String, among shown: [CaseResult], y: Double) -> [String] {
    var elements = [
      #"<path class="rule" d="M\#(Self.margin) \#(y - 3) H\#(Self.width - Self.margin)"/>"#,
      text(label, x: Self.margin, y: y + Self.barHeight / 2),
    ]
    for panel in panels {
      let maximum = shown.flatMap(panel.values).reduce(1, max)
      for (index, value) in panel.values(result).enumerated() {
        let top = y + Self.barHeight * Double(index)
        let length = max(1, Self.maxBarLength * value / maximum)
        elements.append(bar(x: panel.x, y: top, length: length, style: series[index].style))
        elements.append(
          text(panel.label(value), x: panel.x + length + 4, y: top, attributes: #"class="quiet" font-size="10""#))
      }
    }
    return elements
  }

  private func bar(x: Double, y: Double, length: Double, style: String) -> String {
    let size = #"width="\#(PictureStyle.number(length))" height="\#(Self.barHeight - 1)""#
    return #"<rect class="\#(style)" x="\#(x)" y="\#(y)" \#(size)/>"#
  }

  /// - Parameter y: the top of a bar on the same line.
  private func text(_ words: String, x: Double, y: Double, attributes: String = #"class="ink""#) -> String {
    let position = #"x="\#(PictureStyle.number(x))" y="\#(y + Self.barHeight - 2)""#
    return "<text \(attributes) \(position)>\(PictureStyle.escaped(words))</text>"
  }
}
