import Configuration
import FoundationEssentials
import Repository
import Testing
import TextOutput

/// What a release wrote and sent, while its nodes ran `cluster-files/every-job.yaml` through a series of faults.
///
/// These files are never edited. If a test fails with one, the change has broken a format. Only the last release
/// has messages, because only neighboring versions must work together.
struct Release: Sendable, CustomTestStringConvertible {
  // swift-format-ignore: AlwaysUseLowerCamelCase
  static let v0_11_6 = Release(version: "0.11.6")
  // swift-format-ignore: AlwaysUseLowerCamelCase
  static let v0_12_0 = Release(version: "0.12.0")
  // swift-format-ignore: AlwaysUseLowerCamelCase
  static let v0_13_0 = Release(version: "0.13.0")
  // swift-format-ignore: AlwaysUseLowerCamelCase
  static let v0_14_0 = Release(version: "0.14.0")
  static let all = [v0_11_6, v0_12_0, v0_13_0, v0_14_0]

  let version: String

  var testDescription: String { version }
  var directory: String { "\(Repository.root)/Tests/Unit/FormatTests/\(version)" }

  func text(_ name: String) throws -> String { try String(contentsOfFile: "\(directory)/\(name)", encoding: .utf8) }

  func lines(_ name: String) throws -> [String] { try text(name).split(separator: "\n").map(String.init) }

  func cluster(_ name: String) throws -> ClusterFile.Outcome {
    ClusterFile.parse(text: try text("cluster-files/\(name).yaml"), fileName: name)
  }

  /// The names of the files in `folder` that begin and end like this, without the ending. There is at least one.
  func names(in folder: String = ".", prefix: String = "", suffix: String) throws -> [String] {
    let files = try FileManager.default.contentsOfDirectory(atPath: "\(directory)/\(folder)")
    let names = files.filter { $0.hasPrefix(prefix) && $0.hasSuffix(suffix) }.map { String($0.dropLast(suffix.count)) }
    try #require(!names.isEmpty)
    return names.sorted()
  }
}

/// Any JSON value.
enum JSONTree: Decodable, Equatable {
  case object([String: JSONTree])
  case list([JSONTree])
  case scalar(String)

  /// The paths of the lists that are sets, which have no order.
  private static let setPaths: [String] = [".reachedTargets", ".members.vipds", ".members.heldAddresses"]

  init(_ text: String) throws { self = try JSON.decode(Self.self, from: text.utf8) }

  init(from decoder: any Decoder) throws {
    if let object = try? [String: JSONTree](from: decoder) {
      self = .object(object)
    } else if let list = try? [JSONTree](from: decoder) {
      self = .list(list)
    } else if let text = try? String(from: decoder) {
      self = .scalar("\"\(text)\"")
    } else if let number = try? UInt64(from: decoder) {
      self = .scalar("\(number)")
    } else if let number = try? Double(from: decoder) {
      self = .scalar("\(number)")
    } else {
      self = .scalar(try Bool?(from: decoder)?.description ?? "null")
    }
  }

  subscript(key: String) -> JSONTree? {
    if case .object(let object) = self { object[key] } else { nil }
  }

  /// The paths of the values that `other` lacks or has changed. It may have more keys.
  func losses(in other: JSONTree?, at path: String = "") -> [String] {
    switch (self, other) {
    case (.object(let object), .object?):
      return object.flatMap { key, value in value.losses(in: other?[key], at: "\(path).\(key)") }
    case (.list(let list), .list(let others)?) where Self.setPaths.contains(path):
      return list.count == others.count && list.allSatisfy(others.contains) ? [] : [path]
    case (.list(let list), .list(let others)?) where list.count == others.count:
      return zip(list, others).flatMap { $0.losses(in: $1, at: "\(path)[]") }
    default:
      return self == other ? [] : [path]
    }
  }
}

/// Expects that `value` is written with all keys and values of `text`, so that the release that wrote `text` can read it.
func expect(_ value: some Encodable, isWrittenAs text: String, sourceLocation: SourceLocation = #_sourceLocation) throws
{
  let losses = try JSONTree(text).losses(in: JSONTree(JSON.line(value)))
  #expect(losses == [], "\(text.prefix(200))", sourceLocation: sourceLocation)
}
