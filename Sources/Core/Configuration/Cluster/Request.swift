// A hook that is an HTTP request: a call to a cloud's API, or a message.

import TextOutput

extension ClusterConfiguration {
  /// The template of an HTTP request that a node sends when its role changes, or as an alert.
  public struct Request: Sendable, Hashable {
    /// The server, and the path with its placeholders. The host cannot have a placeholder, so no value that vipd fills
    /// in can send the secret to another server.
    public var url: HTTPCheck
    public var method = "POST"
    public var headers: [String: String] = [:]
    public var body: String?
    public var secret: Secret?
    /// For each placeholder of the admin, its value on each node.
    public var values: [String: [NodeName: String]] = [:]
    /// The status codes that count as success. Never empty.
    public var statuses = [200...299]

    /// Where the value of `${secret}` is stored.
    public enum Secret: Sendable, Hashable {
      case file(String)
      /// The name of a credential from systemd's `LoadCredential=`.
      case credential(String)
    }

    /// The placeholders that vipd fills in for `notify`, besides `secret`.
    public static let placeholders = [
      "address", "addresses", "cluster", "from", "node", "peer", "reason", "role", "virtual_router",
    ]

    static let alertPlaceholders: [String] = ["status", "level", "holders", "cluster", "node"]

    /// The server, for messages. It has the marks that hide it from the HTTP port, because some services give each
    /// endpoint a secret host name. The URL's path is never shown.
    public var destination: String { ProgramOutput.quoted(url.authority) }

    /// The template with each `${name}` replaced by `value(name)`.
    public static func fill(_ template: String, with value: (String) -> String) -> String {
      template.replacing(placeholder) { match in value(String(match.1)) }
    }

    /// The texts that may have placeholders.
    var templates: [String] { [url.target, body ?? ""] + headers.values.sorted() }

    var usedPlaceholders: [String] {
      templates.flatMap { text in
        text.matches(of: placeholder).map { String($0.1) }
      }
    }
  }
}

private nonisolated(unsafe) let placeholder: Regex<(Substring, Substring)> = /\$\{(\w+)\}/
