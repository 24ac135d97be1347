// The report as a picture (SVG): which node held the address at which time, the faults, and when a client got no response. It
// needs no other files, and works on light and dark backgrounds.

import NetworkTypes
import Testbed
import TextOutput

extension RehearsalReport {
  /// The whole document.
  func picture() -> String {
    var panels = ""
    var height = 54.0
    // A node has the same color in all panels.
    let nodes = routers.flatMap(\.nodes).uniqued
    for router in routers {
      let panel = TimelinePanel(router, nodes: nodes)
      panels += "<g transform=\"translate(0 \(number(height)))\">\n\(panel.drawing)</g>\n"
      height += panel.height
    }
    return """
      <svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 \(number(TimelinePanel.width)) \(number(height))" \
      width="\(number(TimelinePanel.width))" height="\(number(height))" role="img" \
      font-family="system-ui, sans-serif" font-size="13">
      <title>Rehearsal of \(escaped(cluster))</title>
      \(PictureStyle.sheet)
      <rect class="paper" width="100%" height="100%"/>
      <text class="ink" x="20" y="34" font-size="19" font-weight="600">Rehearsal of \(escaped(cluster))</text>
      \(panels)</svg>

      """
  }
}

/// One virtual router's part of the picture.
private struct TimelinePanel {
  static let width = 1160.0
  private static let left = 130.0
  private static let right = width - 24
  private static let laneHeight = 34.0
  private static let legendLine = 20.0

  private let router: RehearsalReport.Router
  private let badges: [(row: RehearsalReport.Row, x: Double, level: Int)]
  private let lanesTop: Double
  private let nodes: [String]

  init(_ router: RehearsalReport.Router, nodes: [String]) {
    self.router = router
    self.nodes = nodes
    var lastX: [Double] = []
    badges = router.rows.map { row in
      let x = Self.x(row.moment, in: router)
      // Use the lowest level where it does not touch its neighbor.
      let level = lastX.firstIndex { x - $0 > 24 } ?? lastX.count
      if level < lastX.count { lastX[level] = x } else { lastX.append(x) }
      return (row, x, level)
    }
    lanesTop = 52 + Double(max(1, lastX.count)) * 24
  }

  private var lanesBottom: Double { lanesTop + Double(router.nodes.count + 1) * Self.laneHeight }
  private var legendTop: Double { lanesBottom + 48 }
  private var legendRows: Int { (router.rows.count + 1) / 2 }
  var height: Double { legendTop + Double(legendRows) * Self.legendLine + 28 }

  var drawing: String {
    ([title, axis, marks] + router.nodes.indices.map(lane) + [clientLane, legend]).joined()
  }

  private static func x(_ moment: Instant, in router: RehearsalReport.Router) -> Double {
    let whole = max((router.endedAt - router.startedAt) / .milliseconds(1), 1)
    let part = (moment - router.startedAt) / .milliseconds(1)
    return left + (right - left) * min(max(part / whole, 0), 1)
  }

  private func x(_ moment: Instant) -> Double { Self.x(moment, in: router) }

  private var title: String {
    let text =
      "\(router.name): \(router.addresses.joined(separator: ", ")), advertisements every \(router.interval.inWords)"
    return element("text", ["class": "ink", "x": 20, "y": 24, "font-size": 15, "font-weight": 600], escaped(text))
  }

  private var axis: String {
    let whole = (router.endedAt - router.startedAt) / .seconds(1)
    let step = [0.1, 0.2, 0.5, 1, 2, 5, 10, 20, 30, 60, 120, 300, 600].first { whole / $0 <= 14 } ?? 1200
    return (0...Int(whole / step)).map { tick in
      let seconds = Double(tick) * step
      let x = x(router.startedAt + .milliseconds(Int(seconds * 1000)))
      let label = step < 1 ? "\((seconds * 10).rounded() / 10) s" : "\(Int(seconds)) s"
      return element("line", ["class": "rule", "x1": x, "y1": lanesTop, "x2": x, "y2": lanesBottom + 4])
        + centered(label, "quiet", x, lanesBottom + 20)
    }.joined()
  }

  private var marks: String {
    badges.map { row, x, level in
      let y = lanesTop - 18 - Double(level) * 24
      return element("line", ["class": "mark", "x1": x, "y1": y + 10, "x2": x, "y2": lanesBottom])
        + element("circle", ["class": "badge", "cx": x, "cy": y, "r": 10])
        + centered("\(row.number)", row.complaints.isEmpty ? "ink" : "bad", x, y + 4)
    }.joined()
  }

  /// The lane of a node: when it held the address, with a frame around each time that it had a fault.
  private func lane(_ index: Int) -> String {
    let node = router.nodes[index]
    let top = lanesTop + Double(index) * Self.laneHeight
    var drawing = laneHead(node, top: top)
    for holding in router.holdings where holding.node == node {
      let end = holding.to ?? router.endedAt
      guard end > router.startedAt, holding.from < router.endedAt else { continue }
      let text = "\(node) held it for \((end - max(holding.from, router.startedAt)).inWords)"
      drawing += bar(color(of: node), holding.from, end, top: top + 8, height: 18, text)
    }
    for fault in router.rows where fault.node == node && !fault.isRepair {
      let repair = router.rows.first { $0.isRepair && $0.fault == fault.fault && $0.moment > fault.moment }
      let begin = x(fault.moment)
      let width = max((repair.map { x($0.moment) } ?? Self.right) - begin, 2)
      drawing += element(
        "rect", ["class": "harm", "x": begin, "y": top + 4, "width": width, "height": 26, "rx": 4],
        "<title>\(escaped(fault.happening))</title>")
    }
    return drawing
  }

  /// The lane of the client: which nodes responded, and when none did.
  private var clientLane: String {
    let top = lanesTop + Double(router.nodes.count) * Self.laneHeight
    var drawing = laneHead("client", top: top)
    guard let record = router.traffic.first else { return drawing }
    for span in record.spans {
      drawing += bar(
        color(of: span.responder), span.first, span.last, top: top + 13, height: 8,
        "\(span.answers) answers from \(span.responder)")
    }
    var labeled = 0.0
    for outage in record.outages where outage.before != nil {
      let text = outage.duration.inWords
      drawing += bar("bad", outage.start, outage.end, top: top + 9, height: 16, "no answer for \(text)")
      let middle = (x(outage.start) + x(outage.end)) / 2
      guard middle - labeled > 52, outage.duration >= .milliseconds(20) else { continue }
      labeled = middle
      drawing += centered(text, "bad halo", middle, top + 38)
    }
    return drawing
  }

  private func laneHead(_ name: String, top: Double) -> String {
    element("text", ["class": "ink", "x": 20, "y": top + 22], escaped(name))
      + element("line", ["class": "rule", "x1": 20, "y1": top, "x2": Self.right, "y2": top])
  }

  private func color(of node: String) -> String { "n\((nodes.firstIndex(of: node) ?? 0) % 6)" }

  private func bar(
    _ kind: String, _ from: Instant, _ to: Instant, top: Double, height: Double, _ text: String
  ) -> String {
    let begin = x(from)
    return element(
      "rect", ["class": kind, "x": begin, "y": top, "width": max(x(to) - begin, 1.5), "height": height, "rx": 2],
      "<title>\(escaped(text))</title>")
  }

  private func centered(_ text: String, _ kind: String, _ x: Double, _ y: Double) -> String {
    element("text", ["class": kind, "x": x, "y": y, "text-anchor": "middle", "font-size": 11], escaped(text))
  }

  private var legend: String {
    router.rows.enumerated().map { index, row in
      let x = index < legendRows ? 20 : Self.width / 2 + 10
      let y = legendTop + Double(index % legendRows) * Self.legendLine
      var text = "\(row.number)  \(row.happening) on \(row.node): no answer for \(row.outage.inWords)"
      if let range = row.prediction.outage { text += " (predicted: \(range.inWords))" }
      let kind = row.complaints.isEmpty ? "quiet" : "bad"
      return element("text", ["class": kind, "x": x, "y": y, "font-size": 12], escaped(text))
    }.joined()
  }
}

/// An element on a line of its own. Attributes are numbers or text.
private func element(_ name: String, _ attributes: KeyValuePairs<String, Any>, _ content: String? = nil) -> String {
  let list = attributes.map { key, value in
    " \(key)=\"\((value as? Double).map(number) ?? escaped("\(value)"))\""
  }.joined()
  return content.map { "<\(name)\(list)>\($0)</\(name)>\n" } ?? "<\(name)\(list)/>\n"
}

private func number(_ value: Double) -> String { PictureStyle.number(value) }
private func escaped(_ text: String) -> String { PictureStyle.escaped(text) }
