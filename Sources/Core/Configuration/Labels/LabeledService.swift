// A service that asks for addresses with Docker labels: a Swarm's service, one of Compose, or a single container.

import NetworkTypes
import ProblemTypes
import TextOutput

/// A service with the values of its vipd labels, which are not validated yet.
public struct LabeledService: Codable, Sendable, Hashable {
  /// The label whose value is the addresses, with commas between them.
  public static let addressLabel = "vipd.address"
  /// The label whose value is that of the key `connections`.
  public static let connectionsLabel = "vipd.connections"
  /// The label whose value is a TCP port or a URL, for the key `verify`.
  public static let verifyLabel = "vipd.verify"

  private static let allLabels = [addressLabel, connectionsLabel, verifyLabel]
  /// The size limit of a label's value, in bytes. Docker's own limit is much higher.
  private static let maxValueSize = 4096

  /// Where this host has read the labels.
  public enum Origin: String, Codable, Sendable {
    /// On one of its own containers.
    case container
    /// On a service of the Swarm that it manages.
    case swarm
    /// On a service of the Swarm that it manages, whose ports are all in the routing mesh.
    case routingMesh
  }

  public var name: String
  /// The value of ``addressLabel``: any text.
  public var addresses: String
  /// The value of ``connectionsLabel``: any text.
  public var connections: String?
  /// The value of ``verifyLabel``: any text.
  public var verify: String?
  /// A text that sorts like the time of its creation.
  public var created: String
  public var origin = Origin.container
  /// Whether an admin has scaled it to 0. Its addresses stay reserved.
  public var isOff = false

  public init(name: String, addresses: String, created: String) {
    self.name = name
    self.addresses = addresses
    self.created = created
  }

  /// Picks vipd's labels from all `labels` of a service.
  public init(name: String, labels: [String: String], created: String) {
    // A value that is too long is replaced as a whole: a part of an address could be another address.
    let labels = labels.mapValues { value in
      value.utf8.count > Self.maxValueSize ? "(more-than-\(Self.maxValueSize)-bytes)" : value
    }
    self.init(name: name, addresses: labels[Self.addressLabel] ?? "", created: created)
    connections = labels[Self.connectionsLabel]
    verify = labels[Self.verifyLabel]
  }

  /// The parts of ``addresses``.
  var words: [Substring] { addresses.split { $0 == "," || $0.isWhitespace } }

  /// The valid IP addresses in ``addresses``.
  public var ips: Set<IPAddress> { Set(words.compactMap(Self.ip)) }

  /// The IP address in `word`; nil if it has none. A prefix length is ignored, because that of the range counts.
  static func ip(in word: Substring) -> IPAddress? { IPAddress(word) ?? InterfaceAddress(word)?.ip }

  /// The order in which services get addresses. The Swarm's services come first, because all managers see them.
  public static func isOlder(_ one: Self, than other: Self) -> Bool { one.seniority < other.seniority }

  /// The sort key: Swarm services (0) come before containers (1), and then older services before newer ones.
  private var seniority: (Int, String, String) { (origin == .container ? 1 : 0, created, name) }

  /// Whether a label is one of vipd's, or looks like a mistyped one.
  public static func isMeantForVipd(_ key: String) -> Bool {
    let lowercase = key.prefix(64).lowercased()
    if lowercase.hasPrefix("vipd") { return true }
    return lowercase.hasPrefix("v") && NearestWord.to(key, among: allLabels) != nil
  }

  /// A hint about the first of these labels that is meant for vipd, but unknown.
  public static func misspelling(among keys: some Sequence<String>, of service: String) -> Problem? {
    guard let unknown = keys.filter({ !allLabels.contains($0) && isMeantForVipd($0) }).min() else { return nil }
    let advice = NearestWord.to(unknown, among: allLabels).map { "did you mean \($0)?" }
    return .label(
      of: service, "its label \(unknown.quoted) has no effect", advice: advice ?? "vipd reads \(allLabels.inWords)")
  }
}

extension Problem {
  /// Something is wrong with the labels of a service.
  public static func label(of service: String, _ text: String, advice: String? = nil) -> Problem {
    Problem(.label, subject: service, "service \(service): \(text)", advice: advice)
  }
}
