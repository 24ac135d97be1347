// The names in a cluster file, each with a type of its own, so that a tracker's name cannot be used as a node's.

/// The name of a node, a tracker, or a virtual router: 1 to 64 ASCII letters, digits, `.`, `_`, and `-`, starting with
/// a letter or a digit. It needs no quotes in a shell, a URL, a metric's label, or a log line.
public struct Name<Named>: RawRepresentable, Sendable, Hashable, Comparable, CustomStringConvertible {
  public let rawValue: String

  private static var maxLength: Int { 64 }

  /// Creates a name; nil if `rawValue` is not a valid one.
  public init?(rawValue: String) {
    guard let first = rawValue.first, first.isASCIIAlphanumeric, rawValue.utf8.count <= Self.maxLength,
      rawValue.isAlphanumeric(orIn: ".-_")
    else { return nil }
    self.rawValue = rawValue
  }

  public init?(_ text: String) { self.init(rawValue: text) }

  public var description: String { rawValue }
  public static func < (lhs: Self, rhs: Self) -> Bool { lhs.rawValue < rhs.rawValue }
}

public typealias NodeName = Name<ClusterConfiguration.NodeEntry>
public typealias TrackerName = Name<ClusterConfiguration.Tracker>
public typealias VirtualRouterName = Name<ClusterConfiguration.VirtualRouterEntry>
