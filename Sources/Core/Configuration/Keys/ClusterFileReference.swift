// The reference of the cluster file, generated from the declarations of its keys: for `vipctl explain`, as a page of
// the documentation, and as vipd.yaml(5).

import NetworkTypes
import RouterTypes
import VRRP

/// Every key that a cluster file can have.
public struct ClusterFileReference: Sendable {
  /// The keys of one kind of mapping.
  public struct Section: Sendable {
    /// The place in the file: `virtual_routers.preempt`. Empty for the file itself.
    public var path: String
    /// A heading.
    public var title: String
    public var keys: [Key]
  }

  /// The documentation of one key.
  public struct Key: Equatable, Sendable {
    public var name: String
    /// What the key does. Text in back-quotes is what an admin types.
    public var meaning: String
    /// A line that an admin could write.
    public var example: String
  }

  public let sections: [Section]

  public init() {
    sections = [
      Section(ClusterConfiguration.keys),
      Section(ClusterConfiguration.NodeEntry.keys),
      Section(ClusterConfiguration.Tracker.keys),
      Section(ClusterConfiguration.ProcessCheck.keys),
      Section(ClusterConfiguration.HTTPCheck.keys),
      Section(ClusterConfiguration.FileCheck.keys),
      Section(ClusterConfiguration.DockerCheck.keys),
      Section(ClusterConfiguration.SwarmCheck.keys),
      Section(ClusterConfiguration.VirtualRouterEntry.keys),
      Section(VirtualAddress.keys),
      Section(ClusterConfiguration.VerifyOptions.keys),
      Section(Route.keys),
      Section(ClusterConfiguration.Program.keys),
      Section(ClusterConfiguration.Request.keys),
      Section(ClusterConfiguration.Request.Secret.keys),
      Section(Preemption.keys),
      Section(ClusterConfiguration.Password.keys),
      Section(ClusterConfiguration.Program.alertKeys),
      Section(ClusterConfiguration.Request.alertKeys),
      Section(SigningEntry.keys),
      Section(ClusterConfiguration.Control.keys),
    ]
  }

  public func section(at path: String) -> Section? { sections.first { $0.path == path } }

  /// The key of that path: `virtual_routers.lease`.
  public func key(at path: String) -> Key? {
    let parts = path.split(separator: ".")
    guard let last = parts.last else { return nil }
    return section(at: parts.dropLast().joined(separator: "."))?.keys.first { $0.name == last }
  }

  /// The paths that end with `name`: there is an `interval` for trackers and one for virtual routers.
  public func paths(of name: String) -> [String] {
    allPaths.filter { path in path == name || path.hasSuffix(".\(name)") }
  }

  /// The path that was probably meant; nil if none is similar.
  public func nearest(to path: String) -> String? {
    let names = sections.flatMap(\.keys).map(\.name)
    guard let near = NearestWord.to(path, among: allPaths + names) else { return nil }
    return paths(of: near).first
  }

  private var allPaths: [String] {
    sections.flatMap { section in
      section.keys.map { key in section.path.isEmpty ? key.name : "\(section.path).\(key.name)" }
    }
  }
}

extension ClusterFileReference.Section {
  fileprivate init<Target>(_ mapping: Mapping<Target>) {
    path = mapping.path
    title = mapping.title
    keys = mapping.keys.map { key in
      .init(
        name: key.name, meaning: (key.isRequired ? "Required. " : "") + key.meaning,
        example: "\(key.name): \(key.example)")
    }
  }

  /// The keys that have the same name, meaning, and example in both sections.
  fileprivate func sharedKeys(with other: ClusterFileReference.Section) -> [ClusterFileReference.Key] {
    keys.filter { key in other.keys.contains(key) }
  }
}

// MARK: - As a document

extension ClusterFileReference {
  /// How values are written, whatever their key.
  private static let syntaxRules: KeyValuePairs<String, String> = [
    "Durations": "They need a unit: `10ms`, `500 ms`, `1s`, `2m`, `1h`.",
    "Booleans": "`true`, `yes`, and `on` mean the same, as do `false`, `no`, and `off`, in any case. Names and "
      + "arguments that look like these stay text.",
    "Lists": "A single address, name, or program without arguments needs no brackets.",
    "Empty values": "An optional key with no value, `null`, or `[]` counts as absent. For `nodes`, `when`, and "
      + "`signing`, only `null` does. `password` always needs a value.",
    "Aliases": "Anchors, aliases, and merge keys (`<<`) work.",
    "Encoding": "UTF-8. Comments may also be in Latin-1 or GBK.",
    "Pasted text": "Typographic quotes, no-break spaces, and invisible characters are errors, except in quotes, block "
      + "scalars, and comments.",
  ]

  /// The page ClusterFile.md of the documentation.
  public var markdown: String {
    var page = """
      # The cluster file

      Every node uses the same YAML file, `/etc/vipd/vipd.yaml`, indented with two spaces. Tags and keys that are \
      not listed here are errors. This page is generated from the texts of `vipctl explain`.

      | topic | rule |
      |---|---|
      \(Self.syntaxRules.map { topic, rule in "| \(topic) | \(rule) |" }.joined(separator: "\n"))

      """
    for (index, section) in sections.enumerated() {
      page += "\n## \(section.title)\n\n"
      if !section.path.isEmpty { page += "Below `\(section.path)`.\n\n" }
      let similar = sections[..<index].first { earlier in section.sharedKeys(with: earlier).count > 1 }
      let repeated: [Key] = similar.map { earlier in section.sharedKeys(with: earlier) } ?? []
      page += "| key | meaning | example |\n|---|---|---|\n"
      for key in section.keys where !repeated.contains(key) {
        let value = String(key.example.dropFirst("\(key.name): ".count)).replacing("|", with: "\\|")
        page += "| `\(key.name)` | \(key.meaning) | `\(value)` |\n"
      }
      if let similar {
        let names = repeated.map { key in "`\(key.name)`" }.joined(separator: ", ")
        page += "\nAlso, as below `\(similar.path)`: \(names).\n"
      }
    }
    return page
  }

  /// vipd.yaml(5), in mdoc(7).
  public func manual(date: String, version: String) -> String {
    var page = """
      .Dd \(date)
      .Dt VIPD.YAML 5
      .Os vipd \(version)
      .Sh NAME
      .Nm vipd.yaml
      .Nd the cluster file of vipd
      .Sh DESCRIPTION
      One file, the same on every node, defines the nodes, their health checks, and their shared virtual addresses.
      .Xr vipd 8
      reads it from
      .Pa /etc/vipd/vipd.yaml ;
      each node identifies its own entry by its IP address.
      .Pp
      .Dl vipctl check /etc/vipd/vipd.yaml
      .Pp
      checks the file and prints a summary of what it does. Errors and warnings have a line, a column, and a hint.
      .Pp
      .Dl systemctl reload vipd
      .Pp
      applies a changed file. Addresses move only if the change requires it. A file with errors changes nothing.
      .Pp
      The file is YAML, with two spaces for each level and no tabs.
      Tags and keys that are not listed here are errors.
      Aliases and merge keys may expand to \(YAMLParser.maxAliasBytes >> 10) KiB in total.
      A duration has a unit:
      .Ql 10ms , 1s , 2m , 1h .

      """
    for section in sections {
      page += ".Sh \(section.title.uppercased())\n"
      if !section.path.isEmpty { page += "Below\n.Cm \(section.path)\n" }
      page += ".Bl -tag -width virtual_routers\n"
      for key in section.keys {
        page += ".It Cm \(key.name)\n\(key.meaning.roff)\n.Bd -literal -compact\n\(key.example.roffLine)\n.Ed\n"
      }
      page += ".El\n"
    }
    return page + """
      .Sh EXAMPLES
      See
      .Pa /usr/share/doc/vipd/examples .
      .Sh FILES
      .Bl -tag -width virtual_routers
      .It Pa /etc/vipd/vipd.yaml
      The cluster file.
      .El
      .Sh SEE ALSO
      .Xr vipctl-explain 1 ,
      .Xr vipctl 1 ,
      .Xr vipd 8

      """
  }
}

extension String {
  /// One sentence on each line, as mdoc requires, and text in back-quotes in bold.
  fileprivate var roff: String {
    let parts = escapedForRoff.split(separator: "`", omittingEmptySubsequences: false)
    let marked = parts.enumerated().map { index, part in
      let isInBackQuotes = !index.isMultiple(of: 2)
      return isInBackQuotes ? "\\fB\(part)\\fP" : String(part)
    }
    return marked.joined().replacing(". ", with: ".\n").withProtectedLineStarts
  }

  fileprivate var roffLine: String { escapedForRoff.withProtectedLineStarts }

  /// Protects lines that start with a dot or a quote: roff would take them for requests.
  private var withProtectedLineStarts: String {
    let lines = split(separator: "\n").map { line in
      let looksLikeRequest = line.first == "." || line.first == "'"
      return looksLikeRequest ? "\\&\(line)" : String(line)
    }
    return lines.joined(separator: "\n")
  }

  private var escapedForRoff: String { replacing("\\", with: "\\e").replacing("-", with: "\\-") }
}
