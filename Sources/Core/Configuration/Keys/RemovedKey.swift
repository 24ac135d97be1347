/// The error for a key that earlier versions accepted. Ignoring such a key would silently weaken what the file asks for.
struct RemovedKey {
  private static let withdrawal = "quorum mode was withdrawn"
  private static let fencing =
    "if two hosts must never have the addresses, use Pacemaker with fencing; see 'Quorum mode was withdrawn' in "
    + "Packaging/Documentation/reference/Faults.md"

  let message: String
  let hint: String

  /// Nil unless `value` belongs to a removed key of the mapping at `path`.
  init?(_ value: YAMLNode, in path: String) {
    switch (path, value.key, value.text) {
    case ("virtual_routers", "when_cut_off", "keep"), ("nodes", "witness", "false"):
      message = "\(Self.withdrawal), and with it the key \(value.key.quoted)"
      hint = "delete this key: it has the former default, so nothing changes"
    case ("virtual_routers", "when_cut_off", _):
      message = "\(Self.withdrawal), so each side of a partition would have a holder"
      hint = "if that is acceptable, remove 'when_cut_off'; \(Self.fencing)"
    case ("nodes", "witness", _):
      message = "\(Self.withdrawal), so there are no witnesses"
      hint = "remove the whole node, which could otherwise become the holder; \(Self.fencing)"
    case (_, "one_way", _):
      message = "unknown key 'one_way'"
      hint = "remove it: a holder now always yields to a node that does not receive it"
    case (_, "provisional_for", _):
      message = "unknown key 'provisional_for'"
      hint = "remove it: each takeover is final, and a longer 'interval' tolerates longer pauses"
    case ("virtual_routers", "units", _):
      message = "unknown key 'units'"
      hint =
        "it was removed: start and stop the service with two 'notify' entries, as in the section "
        + "'Run a service on the holder' of Packaging/Documentation/guides/Following.md"
    default: return nil
    }
  }
}
