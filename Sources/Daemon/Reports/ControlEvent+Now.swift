// Gives the daemon's events their time. The module Status is pure, and cannot read the clock.

import HostTools
import NetworkTypes
import RouterTypes
import Status
import TextOutput
import VRRP

extension ControlEvent {
  /// An event that happens now, by the host's wall clock.
  public init(
    kind: Kind, message: String, virtualRouter: String? = nil, family: IPFamily? = nil, from: StateName? = nil,
    to: StateName? = nil, tracker: String? = nil, up: Bool? = nil, node: String? = nil
  ) {
    self.init(
      time: Duration.wallClock.timestamp(), kind: kind, message: message, virtualRouter: virtualRouter, family: family,
      from: from, to: to, tracker: tracker, up: up, node: node)
  }
}
