import Configuration
import NetworkTypes
import RouterTypes
import VRRP

/// Reads a `vrrp_instance`: its election, addresses, routes, and keys.
struct InstanceReader {
  /// The names of the trackers that the file defines above the instance.
  let definedTrackers: [String]
  let log: FindingLog
  private var values: KeepalivedValueReader { KeepalivedValueReader(log: log) }

  private static let maxLabelBytes = 15

  /// The instance in a `vrrp_instance` block. Nil, with an error in the log, if it has no name or no valid VRID.
  func instance(_ statement: KeepalivedStatement) -> KeepalivedSettings.Instance? {
    guard let name = values.name(of: statement) else { return nil }
    var instance = KeepalivedSettings.Instance(name: name, place: statement.place)
    var lines = statement.lines[...]
    while let line = lines.popFirst() {
      if line.keyword == "unicast_peer", line.block == nil {
        // keepalived skips everything up to the end of the next block.
        let beforeNextBlock = lines.prefix { $0.block == nil }
        let lost = lines.prefix(beforeNextBlock.count + 1).map(\.keyword)
        lines.removeFirst(lost.count)
        log.warning(
          "unicast_peer has no braces, so keepalived uses multicast, and ignores what follows (\(lost.joined(separator: ", "))); so does the new file",
          at: line.place)
      } else {
        read(line, into: &instance)
      }
    }
    guard instance.vrid != nil else {
      log.error("vrrp_instance \(name) has no valid 'virtual_router_id'", at: statement.place)
      return nil
    }
    let isFromNeutron = name.hasPrefix("VR_") && instance.interface?.wholeMatch(of: neutronInterface) != nil
    if isFromNeutron {
      log.error(
        "cannot be converted: OpenStack Neutron writes this file with its addresses and routes, and runs keepalived itself (leave it to Neutron)",
        at: statement.place)
    }
    return instance
  }

  private func read(_ line: KeepalivedStatement, into instance: inout KeepalivedSettings.Instance) {
    switch line.keyword {
    case "state": instance.isInitialMaster = line.arguments.first == "MASTER"
    case "interface": instance.interface = line.arguments.first
    case "virtual_router_id": instance.vrid = values.number(line, 1...255)
    case "priority": instance.priority = values.number(line, 1...255)
    case "advert_int": instance.interval = values.decimal(line, 0.01...255) ?? 1
    case "version": instance.version = values.number(line, 2...3)
    case "nopreempt": instance.preempts = false
    case "preempt": instance.preempts = true
    case "strict_mode": instance.isStrict = line.isOn
    case "auth_hmac": instance.signing = signing(line)
    case "preempt_delay": instance.preemptDelay = values.decimal(line, 0...1000) ?? 0
    case "authentication": readAuthentication(line, into: &instance)
    case "unicast_src_ip", "mcast_src_ip":
      instance.source = address(line.arguments.first ?? "", at: line.place)?.ip
      instance.sourcePlace = line.place
    case "unicast_peer": readPeers(line, into: &instance)
    case "unicast_ttl": instance.hasLowTTL = line.arguments.first != "255"
    case "mcast_dst_ip": instance.hasOwnGroup = line.namesOwnGroup
    case "old_unicast_checksum": instance.usesOldChecksum = line.arguments.first != "never"
    case "v3_checksum_as_v2": instance.usesV2Checksum = line.isOn
    case "track_script", "track_process", "track_file", "track_interface":
      instance.tracks += values.tracks(line, definedTrackers: definedTrackers)
    case "virtual_ipaddress": instance.addresses += values.entries(line).compactMap { virtualAddress($0) }
    case "virtual_ipaddress_excluded": instance.excluded += values.entries(line).compactMap { virtualAddress($0) }
    case "virtual_routes":
      for entry in values.entries(line) { readRoute(entry, into: &instance) }
    case "no_virtual_ipaddress": break
    case "use_vmac", "use_ipvlan":
      instance.virtualInterface = instance.virtualInterface ?? virtualInterface(namedIn: line)
      values.logUnconverted(line, in: "vrrp_instance")
    case let keyword where keyword.hasPrefix("notify"):
      values.addHook(line, to: &instance.hooks)
    default:
      let isEmptyBlock = line.block?.isEmpty == true
      if !isEmptyBlock { values.logUnconverted(line, in: "vrrp_instance") }
    }
  }

  /// The name among the arguments of `use_vmac` or `use_ipvlan`, which can come in any order. keepalived.conf(5)
  private func virtualInterface(namedIn line: KeepalivedStatement) -> String? {
    let flags = line.keyword == "use_vmac" ? ["netlink_notify_msg"] : ["bridge", "private", "vepa"]
    var words = line.arguments
    while let word = words.popFirst() {
      let isAddress = word.contains(":") || IPAddress(word.prefix { $0 != "/" }) != nil
      switch word {
      case "name": return words.first
      case "group": words = words.dropFirst()
      default: if !isAddress, !flags.contains(word) { return word }
      }
    }
    return nil
  }

  private func readAuthentication(_ line: KeepalivedStatement, into instance: inout KeepalivedSettings.Instance) {
    for entry in line.lines {
      switch entry.keyword {
      case "auth_type": instance.authenticationType = entry.arguments.first
      case "auth_pass": instance.password = entry.arguments.first
      default: values.logUnconverted(entry, in: "authentication")
      }
    }
  }

  private func readPeers(_ line: KeepalivedStatement, into instance: inout KeepalivedSettings.Instance) {
    for peer in values.entries(line) {
      if let address = address(peer.keyword, at: peer.place) { instance.peers.append(address.ip) }
      if !peer.arguments.isEmpty {
        log.note("unicast_peer: only the first word of a line is used (for a TTL, see minimum_ttl)", at: peer.place)
      }
    }
  }

  // MARK: Addresses and routes

  /// An address with an optional prefix length. Nil with an error if it is invalid, and without one for 0.0.0.0, which
  /// stands for no address.
  private func address(_ text: String, at place: KeepalivedPlace) -> InterfaceAddress? {
    guard !text.drop(while: { $0 != "/" }).contains(".") else {
      log.error(
        "keepalived takes no netmask (write the prefix length that `ip address` shows on the holder)", about: text,
        at: place)
      return nil
    }
    guard let address = InterfaceAddress(keepalived: text) else {
      let cure =
        text.unicodeScalars.contains("\u{a0}")
        ? "remove its no-break space" : TypingMistake.hint(for: text) ?? "write the address itself"
      log.error("not an IP address (\(cure))", about: text, at: place)
      return nil
    }
    let isUnspecified = address.ip.bytes.allSatisfy { $0 == 0 }
    return isUnspecified ? nil : address
  }

  private func virtualAddress(_ line: KeepalivedStatement) -> VirtualAddress? {
    guard let address = address(line.keyword, at: line.place) else { return nil }
    var result = VirtualAddress(address)
    var words = line.arguments
    while let word = words.popFirst() {
      if word == "dev" {
        result.interface = words.popFirst().map { device in String(device.prefix { $0 != ":" }) }
      } else if word == "label", address.family == .ipv4, let label = words.first,
        label.utf8.count <= Self.maxLabelBytes
      {
        result.label = words.popFirst()
      } else if let count = KeepalivedKeywords.addressOptions[word] {
        words = words.dropFirst(count)
        values.logUnconverted(KeepalivedStatement(words: [word], place: line.place), in: "an address")
      } else {
        values.logUnknown(
          word, among: Array(KeepalivedKeywords.addressOptions.keys) + ["dev"], in: "an address", at: line.place)
      }
    }
    return result
  }

  private func readRoute(_ line: KeepalivedStatement, into instance: inout KeepalivedSettings.Instance) {
    guard let route = RouteLine(line.words).route else {
      log.error(
        "vipd's routes have only via, dev, src, metric, and a table's number (remove this one here, and set it in a `notify` program with"
          + " `root: true`)", at: line.place)
      return
    }
    instance.routes.append(route)
    guard let link = route.interface, !line.words.contains("no_track") else { return }
    instance.routeLinks.append(.init(kind: .interface, name: link, precedesDefinition: false, place: line.place))
  }

  // MARK: Keys

  private func signing(_ statement: KeepalivedStatement) -> SigningEntry {
    var signing = SigningEntry()
    for line in values.entries(statement) {
      switch line.keyword {
      case "key":
        if let id = values.number(line, 1...255), signing.sources[id] == nil { signing.sources[id] = key(line) }
      case "active_key": signing.active = values.number(line, 1...255)
      case "anti_replay": signing.usesTime = line.arguments.first != "monotonic"
      case "time_window": signing.window = values.number(line, 1...300).map { .seconds($0) }
      case "mode":
        switch line.arguments.first {
        case "permissive": signing.mode = .permissive
        case "receive-only": signing.mode = .receiveOnly
        default: signing.mode = .enforce
        }
      default: values.logUnconverted(line, in: "auth_hmac")
      }
    }
    let activeKey = signing.active.flatMap { signing.sources[$0] }
    if activeKey == nil {
      log.error(
        "auth_hmac: active_key names no valid key, so keepalived does not sign (correct the block, or remove it)",
        at: statement.place)
    }
    return signing
  }

  private func key(_ line: KeepalivedStatement) -> SigningEntry.Source? {
    let text = line.arguments.dropFirst().first ?? ""
    if text.hasUndecodedBytes {
      log.error("this line is not UTF-8, so vipd would get another key (write its bytes after `hex:`)", at: line.place)
    }
    if let name = text.wholeMatch(of: credentialPath)?.output.1 {
      log.warning(
        "copy its LoadCredential= line to vipd's unit (systemctl edit vipd)", about: String(name),
        at: line.place)
      return .credential(String(name))
    }
    if text.hasPrefix("file:") {
      let path = String(text.trimmingPrefix("file:"))
      log.warning(
        "the user vipd must be able to read this key (chown vipd)", about: path,
        at: line.place)
      return .file(path)
    }
    log.warning("the new file contains a key (install -m 640 -g vipd)", at: line.place)
    let isValid = Signing.Key(id: 1, text: text.utf8) != nil
    return isValid ? .text(Array(text.utf8)) : nil
  }
}

/// A line of `virtual_routes`, in the grammar of `ip route`.
private struct RouteLine {
  private var options: [String: String] = [:]
  /// The words that belong to no option. In a route that vipd supports, that is only the destination.
  private var otherWords: [String] = []

  private static let ignoredWords = ["to", "unicast", "inet", "inet6", "no_track", "add", "prepend", "append"]
  private static let optionNames = ["via", "dev", "src", "metric", "table", "scope", "protocol"]
  private static let synonyms = [
    "gw": "via", "oif": "dev", "priority": "metric", "preference": "metric", "proto": "protocol",
  ]
  private static let mainTable = "254"

  init(_ words: [String]) {
    var remaining = ArraySlice(words.filter { !Self.ignoredWords.contains($0) })
    while let word = remaining.popFirst() {
      let name = Self.synonyms[word] ?? word
      if Self.optionNames.contains(name) {
        options[name] = remaining.popFirst()
      } else {
        otherWords.append(word)
      }
    }
  }

  /// The route for the cluster file. Nil if the line is invalid, or has something that vipd does not support.
  var route: Route? {
    let tableNumber = options["table", default: "main"].replacing("main", with: Self.mainTable)
    guard let destination, let metric = Int(options["metric"] ?? "0"), let table = Int(tableNumber) else { return nil }
    var route = Route(to: destination)
    if let text = options["via"] {
      guard let gateway = InterfaceAddress(keepalived: text)?.ip else { return nil }
      if gateway.isUnicast { route.gateway = gateway }
    }
    if let text = options["src"] {
      guard let source = InterfaceAddress(keepalived: text)?.ip else { return nil }
      route.source = source
    }
    route.interface = options["dev"]
    route.metric = metric
    route.table = table
    return route
  }

  private var destination: InterfaceAddress? {
    let text = otherWords.joined(separator: " ")
    guard text == "default" || text == "default6" else { return InterfaceAddress(keepalived: text) }
    let isIPv6 = text == "default6" || options["via"]?.contains(":") == true
    return InterfaceAddress(keepalived: isIPv6 ? "::/0" : "0.0.0.0/0")
  }
}

extension InterfaceAddress {
  /// Parses an address of keepalived.conf. Without a prefix length, it is a single address.
  fileprivate init?(keepalived text: String) {
    self.init(IPAddress(text).map { "\(text)/\($0.family.addressBits)" } ?? text)
  }
}

private nonisolated(unsafe) let neutronInterface: Regex<Substring> = /ha-[0-9a-f]{8}-[0-9a-f]{2}/
private nonisolated(unsafe) let credentialPath: Regex<(Substring, Substring)> =
  #/file:\$\{_ENV CREDENTIALS_DIRECTORY\}/(.+)/#
