// The key `alerts`: scripts and requests that tell an admin the cluster's status. They are hooks without a role.

import TextOutput

extension ClusterConfiguration.Program {
  static let alertKeys = Mapping<Self>(
    path: "alerts", title: "Alert options", defaults: Self([]),
    keys: [
      Key(
        "run", \.command, .command, example: "[/usr/local/bin/vipd-mail]",
        "The program's absolute path and its arguments. It gets the message in `VIPD_STATUS`, and its parts in "
          + "`VIPD_LEVEL`, `VIPD_HOLDERS`, `VIPD_CLUSTER`, and `VIPD_NODE`."),
      Key(
        "http", \.request,
        .optional(
          Format(
            read: ClusterConfiguration.Request.alertKeys.read, write: ClusterConfiguration.Request.alertKeys.inline)),
        example: #"{url: "https://ntfy.sh/my-cluster", body: "${status}"}"#,
        "Instead of a program: an HTTP request. Its retries honor `Retry-After`."),
    ] + Key<Self>.forUser(\.user, of: "the program"),
    finish: { node, _ in try requireOneKind(in: node) })

  /// The program's path or the request's host, for messages. Arguments and a URL's path may be secrets.
  public var destination: String { request?.destination ?? command[0].hidingArguments }
}

extension ClusterConfiguration.Request {
  static let alertKeys = mapping(
    at: "alerts.http", title: "Alert request options", placeholders: alertPlaceholders,
    exampleURL: "https://ntfy.sh/my-cluster", exampleBody: #"'{"text": "${status}"}'"#)
}
