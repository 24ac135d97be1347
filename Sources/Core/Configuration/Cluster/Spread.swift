// Spreads addresses over nodes, by giving each address its own order of preference. The election does not know of it.

/// An order of the nodes for each address. If one node fails, its addresses go to the nodes that have the fewest, and
/// no other address moves.
///
/// - Parameter turns: one for each address. Turn 0 prefers the first node, turn 1 the second one, and so on in a
///   circle.
func spread<Element>(_ turns: some Collection<Int>, over nodes: [Element]) -> [[Element]] {
  guard nodes.count > 1 else { return turns.map { _ in nodes } }
  let normalLoads = nodes.indices.map { node in turns.count { $0 % nodes.count == node } }
  // `loadsAfterFailure[failed][node]` is the number of addresses on `node` while the node `failed` is down.
  var loadsAfterFailure = Array(repeating: normalLoads, count: nodes.count)
  let otherCount = nodes.count - 1
  return turns.map { turn in
    let (round, first) = turn.quotientAndRemainder(dividingBy: nodes.count)
    // The nodes after the preferred one, in a circle. Each round begins one node further.
    let others = (0..<otherCount).map { step in
      let distance = 1 + (round + step) % otherCount
      return (first + distance) % nodes.count
    }
    // Sorting is stable, so nodes with the same load keep that order.
    let rest = others.sorted { loadsAfterFailure[first][$0] < loadsAfterFailure[first][$1] }
    loadsAfterFailure[first][rest[0]] += 1
    return ([first] + rest).map { nodes[$0] }
  }
}
