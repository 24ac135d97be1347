import HostTools
import ProblemTypes
import TextOutput

/// Finds systemd-networkd and NetworkManager configurations that remove virtual addresses. vipd restores them within
/// milliseconds, but connections may break.
enum NetworkManagers {
  static func findings(for context: DoctorContext) -> [Problem] {
    let interfaces = Set(context.vrrpInterfaces + context.addressInterfaces)
    return interfaces.sorted { $0.index < $1.index }
      .flatMap { [networkd($0), networkManager($0)].compactMap(\.self) }
  }

  /// A note if networkd manages the interface without `KeepConfiguration=yes`. systemd.network(5)
  private static func networkd(_ interface: HostInterface) -> Problem? {
    guard let state = SmallFile.text("/run/systemd/netif/links/\(interface.index)"),
      let file = state.value(of: "NETWORK_FILE"), state.value(of: "ADMIN_STATE") != "unmanaged"
    else { return nil }
    let name = file.baseName
    let directories = ["/usr/lib", "/usr/local/lib", "/run", "/etc"].map { "\($0)/systemd/network/\(name).d" }
    let dropIns = files(in: directories).filter { $0.name.hasSuffix(".conf") }
    // Drop-ins are sorted by name, in whatever directory; the last value counts.
    let paths = [file] + dropIns.sorted { $0.name < $1.name }.map(\.path)
    let kept = paths.compactMap { SmallFile.text($0)?.value(of: "KeepConfiguration") }.last ?? "no"
    // Leased addresses have a lifetime, so `KeepConfiguration=static` does not apply to them.
    guard !["yes", "true", "1", "on"].contains(kept) else { return nil }
    let dropIn = "/etc/systemd/network/\(name).d"
    return Problem(
      .networkManager, .note, interface.name,
      seen: "systemd-networkd manages it (\(file)) with KeepConfiguration=\(kept)",
      why:
        "when networkd starts or configures the interface again, it removes addresses that are not in its files. vipd restores "
        + "the virtual address at once",
      advice: "if the interface has a static address, add `KeepConfiguration=yes` to [Network] in a file in \(dropIn)",
      fix: [])
  }

  private static func networkManager(_ interface: HostInterface) -> Problem? {
    guard let state = SmallFile.text("/run/NetworkManager/devices/\(interface.index)"),
      state.value(of: "managed") == "true", !isUnmanaged(interface.name)
    else { return nil }
    // If the interface gets its own address only from NetworkManager, unmanaging it would cut the host off.
    let mayUnmanage = isConfiguredElsewhere(interface)
    return Problem(
      .networkManager, mayUnmanage ? .warning : .note, interface.name,
      seen: "NetworkManager manages it" + (mayUnmanage ? ", but its address is also set up elsewhere" : ""),
      why:
        "when NetworkManager activates the connection again (`nmcli connection up`, a changed profile, a cable), it removes "
        + "addresses that are not in the profile. vipd restores the virtual address at once",
      advice: mayUnmanage
        ? "if NetworkManager is not needed for it, add interface-name:\(interface.name) to its `unmanaged-devices`"
        : nil,
      fix: ["nmcli --fields NAME,DEVICE connection show --active"])
  }

  /// Whether ifupdown or networkd also configures the interface.
  private static func isConfiguredElsewhere(_ interface: HostInterface) -> Bool {
    let link = SmallFile.text("/run/systemd/netif/links/\(interface.index)")
    let paths = ["/etc/network/interfaces"] + files(in: ["/etc/network/interfaces.d"]).map(\.path)
    if link?.value(of: "NETWORK_FILE") != nil { return true }
    return paths.contains { path in
      guard let text = SmallFile.text(path) else { return false }
      return text.contains("iface \(interface.name) ")
    }
  }

  /// Whether NetworkManager is told to leave the interface alone. Reads the configuration (NetworkManager.conf(5),
  /// "unmanaged-devices"), since the state files change only after a reload.
  private static func isUnmanaged(_ name: String) -> Bool {
    let directories = ["/usr/lib/NetworkManager/conf.d", "/run/NetworkManager/conf.d", "/etc/NetworkManager/conf.d"]
    let paths = files(in: directories).map(\.path) + ["/etc/NetworkManager/NetworkManager.conf"]
    let lists = paths.compactMap { SmallFile.text($0) }.flatMap { text in
      ["unmanaged-devices", "unmanaged-devices+"].compactMap { text.value(of: $0) }
    }
    let devices = lists.flatMap { list in list.split { ";,".contains($0) } }
    return devices.contains("interface-name:\(name.lowercased())") || devices.contains("*")
  }

  private static func files(in directories: [String]) -> [(name: String, path: String)] {
    directories.flatMap { directory in SmallFile.names(in: directory).map { ($0, "\(directory)/\($0)") } }
  }
}
