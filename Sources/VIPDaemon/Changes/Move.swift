// `vipctl move`: an admin chooses the node that holds the addresses. ``Node`` moves them; this waits until it has happened.

import ClusterConfiguration
import ControlAPI
import FailoverNode
import HostTools
import NetworkTypes
import VRRP

/// The options of `vipctl move`.
package struct MoveRequest: Sendable, Hashable {
  /// The name of the node that takes over.
  var node: String
  /// Names of virtual routers, or addresses. Empty for all that the node can hold.
  var wanted: [String] = []

  /// From a request's query: `to=NODE&only=ADDRESS`. The second one can be repeated, or missing.
  init(query: Substring) throws(ControlFailure) {
    node = ""
    for pair in query.split(separator: "&") {
      let parts = pair.split(separator: "=", maxSplits: 1)
      switch (parts.first, parts.count == 2 ? parts[1] : nil) {
      case ("to", let value?): node = String(value)
      case ("only", let value?): wanted.append(String(value))
      default: throw ControlFailure("\(pair.prefix(40)): unknown option (use to=NODE and only=ADDRESS)")
      }
    }
    guard !node.isEmpty else { throw ControlFailure("to: name the node that takes over (to=NODE)") }
  }
}

extension NodeDriver {
  package func move(_ request: MoveRequest) async -> Result<String, ControlFailure> {
    do throws(ControlFailure) {
      let begin = Instant.now()
      let moving = try virtualRouters(for: request, at: begin)
      logger.notice("moving \(names(moving)) to \(request.node)")
      publish(.daemon, "an admin moves \(names(moving)) to \(request.node)")
      handle(.move(Set(moving.map(\.vrid)), to: request.node), at: begin)
      rearm()
      while moving.contains(where: { !node.isHolder(request.node, of: $0.vrid) }) {
        guard Instant.now() - begin < longestMove(of: moving) else { throw failure(of: moving, request.node) }
        try? await Task.sleep(for: .milliseconds(5))
      }
      await worker.finish()
      return .success(
        "\(request.node) holds \(names(moving)) until it fails, or until `vipctl resume` on \(request.node)")
    } catch {
      return .failure(error)
    }
  }

  /// The virtual routers that a request means. All of them can move now.
  private func virtualRouters(
    for request: MoveRequest, at now: Instant
  ) throws(ControlFailure) -> [VirtualRouterConfiguration] {
    guard !isStopping else { throw ControlFailure("vipd is stopping") }
    let all = configuration.nodes.map(\.name.rawValue)
    guard all.contains(request.node) else {
      throw ControlFailure("\(request.node): no such node (use one of \(all.joined(separator: ", ")))")
    }
    let known = node.routers.map(\.configuration)
    for word in request.wanted where !known.contains(where: { $0.isCalled(word) }) {
      throw ControlFailure("\(word): no such address or virtual router (`vipctl status` lists them)")
    }
    let moving = known.filter { router in
      request.wanted.isEmpty
        ? request.node == name.rawValue || router.families.contains { $0.peers.contains { $0.node == request.node } }
        : request.wanted.contains(where: router.isCalled)
    }
    guard !moving.isEmpty else { throw ControlFailure("\(request.node): it shares no address with \(name)") }
    for router in moving {
      guard let obstacle = node.moveObstacle(router.vrid, to: request.node, at: now) else { continue }
      throw ControlFailure("\(router.name): \(obstacle)")
    }
    return moving
  }

  /// The holder's next message, the request, and its answer. With `preempt: rfc`, three intervals more. And the units must stop.
  private func longestMove(of moving: [VirtualRouterConfiguration]) -> Duration {
    let units = configuration.virtualRouters.filter { entry in
      !entry.units.isEmpty && moving.contains { $0.vrid == entry.vrid }
    }
    let intervals = moving.map { $0.interval.duration * ($0.preemption == .rfc ? 4 : 1) }
    return min((intervals.max() ?? .zero) + .milliseconds(500), .seconds(10)) + (units.map(\.timeout).max() ?? .zero)
      + (moving.compactMap(\.majority?.term).max() ?? .zero)
  }

  private func failure(of moving: [VirtualRouterConfiguration], _ successor: String) -> ControlFailure {
    let left = names(moving.filter { !node.isHolder(successor, of: $0.vrid) })
    return ControlFailure("\(left): \(successor) did not take over (`vipctl status` on \(successor) says why)")
  }

  private func names(_ routers: [VirtualRouterConfiguration]) -> String {
    routers.map(\.name).joined(separator: ", ")
  }
}

extension VirtualRouterConfiguration {
  fileprivate func isCalled(_ word: String) -> Bool {
    name == word || addresses.contains { $0.address.address == IPAddress(word) }
  }
}
