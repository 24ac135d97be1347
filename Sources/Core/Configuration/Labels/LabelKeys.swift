// The key `labels`: which addresses Docker's services and containers may ask for.

import NetworkTypes
import VRRP

extension ClusterConfiguration {
  /// The settings for the virtual routers that Docker labels create.
  public struct Labels: Sendable, Hashable {
    /// The ranges that labels may use. There is at least one, and they do not overlap.
    public var ranges: [AddressRange]
    /// The advertisement interval of all virtual routers that labels create; nil for the default.
    var interval: AdvertisementInterval?

    var addresses: [InterfaceAddress] { ranges.flatMap(\.addresses) }

    /// Whether a label may ask for this address.
    public func contains(_ address: IPAddress) -> Bool { addresses.contains { $0.ip == address } }
  }
}

extension ClusterConfiguration.Labels {
  static let keys = Mapping(
    path: "labels", title: "Labels", defaults: Self(ranges: []),
    keys: [
      Key(
        "range", \.ranges, .oneOrMore(rangeFormat), isRequired: true, example: "192.168.20.50-192.168.20.99/24",
        "The first and the last address that labels may use, and the prefix length of their network. Or a single address, or a list."
      ),
      Key(
        "interval", \.interval, .optional(ClusterConfiguration.VirtualRouterEntry.intervalFormat), example: "1s",
        "The advertisement interval of these addresses. Default: `1s`."),
    ])

  private static let rangeFormat = Format<AddressRange>.text(
    "a range of addresses for hosts",
    hint: { _ in
      "write ADDRESS/LENGTH or FIRST-LAST/LENGTH, such as 192.168.20.50-192.168.20.99/24: ascending, differing only in the last byte, and without the network's own and broadcast address"
    },
    parse: { text in
      AddressRange(text)
    })
}

extension ClusterConfiguration.Tracker {
  /// The tracker that managers run for each labeled service of their Swarm. A proxy on a manager that has dropped out
  /// of the Swarm stays healthy, but no longer finds its backends.
  public static let swarmOfLabels = Self(name: valid(TrackerName("docker.swarm")), kind: .swarm(.init()))
}
