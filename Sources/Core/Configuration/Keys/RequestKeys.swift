// The keys of a hook or an alert that is an HTTP request.

extension ClusterConfiguration.Request {
  static let keys = mapping(
    at: "virtual_routers.notify.http", title: "Webhook options", placeholders: placeholders,
    exampleURL: "https://api.example.com/assign", exampleBody: #"'{"server": "${node}", "ip": "${address}"}'"#)

  /// The keys of a request in which vipd fills in these placeholders.
  static func mapping(at path: String, title: String, placeholders: [String], exampleURL: String, exampleBody: String)
    -> Mapping<Self>
  {
    Mapping(
      path: path, title: title,
      defaults: Self(url: .init(.init(host: "", port: 80))),
      keys: [
        Key(
          "url", \.url, ClusterConfiguration.HTTPCheck.urlFormat, isRequired: true,
          example: exampleURL,
          "The URL. Its path, the headers, and the body may have placeholders: \(placeholders.map { "`${\($0)}`" }.joined(separator: ", ")), "
            + "`${secret}`, and the names in `values`."),
        Key(
          "method", \.method, ClusterConfiguration.HTTPCheck.methodFormat, example: "PUT",
          "The HTTP method. Default: `POST`."),
        Key(
          "headers", \.headers, headersFormat, example: "{Title: failover}", "A mapping of header names to values."),
        Key(
          "body", \.body, .optional(.anyText), example: exampleBody,
          "The body. If it is a JSON object or array, it is sent as JSON, and placeholders are JSON-escaped. A `Content-Type` header overrides that."
        ),
        Key(
          "secret", \.secret, .optional(Format(read: Secret.keys.read, write: Secret.keys.inline)),
          example: "{file: /etc/vipd/token}",
          "The source of `${secret}`. It is read for each request, and never shown."),
        Key(
          "values", \.values, .dictionary(of: .dictionary(of: .anyText, by: { NodeName($0) }), by: { $0 }),
          example: "{server: {web1: 101, web2: 102}}",
          "Custom placeholders, each with one value per node."),
        Key(
          "status", \.statuses, .list(of: ClusterConfiguration.HTTPCheck.statusFormat), example: "[200-299, 409]",
          "The status codes that count as success. Default: `200-299`."),
      ],
      finish: { node, request in
        if let taken = request.values.keys.first(where: (placeholders + ["secret"]).contains) {
          throw (node["values"]?[taken] ?? node).error(
            "vipd fills in '\(taken)' itself", atKey: true, hint: "choose another name")
        }
        let known = placeholders + request.values.keys.sorted() + (request.secret == nil ? [] : ["secret"])
        guard let unknown = request.usedPlaceholders.first(where: { !known.contains($0) }) else { return }
        throw node.error(
          "unknown placeholder '${\(unknown)}'",
          hint: unknown == "secret"
            ? "add 'secret: {file: PATH}'" : "there are \(known.joined(separator: ", ")); add your own to 'values'")
      })
  }

  /// The names and values of HTTP headers. RFC 9110 §5.1, §5.5
  private static let headersFormat = Format<[String: String]>.dictionary(
    of: .string("one line of text") { text in text.utf8.allSatisfy { $0 >= UInt8(ascii: " ") } },
    by: { name in
      let isValid = !name.isEmpty && name.isAlphanumeric(orIn: "-_")
      return isValid ? name : nil
    })
}

extension ClusterConfiguration.Request.Secret {
  static let keys = Mapping(
    path: "virtual_routers.notify.http.secret", title: "Webhook secret", defaults: Self.file(""),
    keys: [
      Key("file", example: "/etc/vipd/token", "A file that the user vipd-requests can read.") { node, secret in
        secret = .file(try Format.absolutePath.read(node))
      } write: { secret, _ in
        if case .file(let path) = secret { path.yaml } else { nil }
      },
      Key(
        "credential", example: "token", "The name that `LoadCredential=` gives to the secret in vipd-requests@.service."
      ) { node, secret in
        secret = .credential(try Format.credentialName.read(node))
      } write: { secret, _ in
        if case .credential(let name) = secret { name.yaml } else { nil }
      },
    ],
    finish: { node, _ in
      try node.requireOne(of: ["file", "credential"])
    })
}

extension Format {
  /// A mapping whose keys the admin chooses.
  ///
  /// - Parameter parse: nil for a key that is not valid.
  fileprivate static func dictionary<Name: Sendable, Element>(
    of format: Format<Element>, by parse: @escaping @Sendable (String) -> Name?
  ) -> Format where Value == [Name: Element] {
    Format { node in
      guard case .mapping(let entries) = node.content else { throw node.mismatch("a mapping (key: value)") }
      let pairs = try entries.readAll { entry in
        guard let name = parse(entry.key) else {
          throw entry.error("\(entry.key.quoted) is not a valid name", atKey: true)
        }
        return (name, try format.read(entry))
      }
      return Dictionary(pairs) { _, last in last }
    } write: { dictionary in
      let entries = dictionary.map { name, element in "\(name)".yaml + ": " + format.write(element) }
      return "{\(entries.sorted().joined(separator: ", "))}"
    }
  }
}
