import NetworkTypes
import Testing

@testable import Configuration

/// What the trial of a file says about mistyped addresses.
struct AddressSlipTests {
  private func outcome(_ addresses: String) -> ClusterFile.Outcome {
    let text = """
      cluster: c
      nodes: [{name: a, address: [10.0.10.1, "fd10::1"]}, {name: b, address: [10.0.10.2, "fd10::2"]}]
      virtual_routers: [{name: web, vrid: 1, addresses: [\(addresses)]}]
      """
    return ClusterFile.parse(text: text, fileName: "")
  }

  @Test(
    "A file must not remove a held address and add another of its family",
    arguments: [
      ("10.0.10.19/24, 10.0.10.40/24, 'fd10::39/64'", "10.0.10.19 would replace 10.0.10.39", true),
      ("10.0.10.39/24, 10.0.10.40/24, 'fd10::19/64'", "fd10::19 would replace fd10::39", true),
      ("10.0.10.39/24, 10.0.10.41/24, 'fd10::39/64'", nil, false),
      ("10.0.10.39/32, 10.0.10.40/24, 'fd10::39/64'", nil, false),
      ("10.0.10.39/24, 10.0.10.40/24, 10.0.10.19/24", nil, true), ("10.0.10.40/24, 'fd10::39/64'", nil, true),
    ] as [(String, String?, Bool)])
  func replacement(new: String, refusal: String?, losesAddress: Bool) throws {
    let old = try outcome("10.0.10.39/24, 10.0.10.40/24, 'fd10::39/64'").get()
    let held = old.virtualAddresses.filter { $0.description != "10.0.10.40" }
    let file = try outcome(new).get()
    let refusals = file.replacementsOfAddresses(since: old, held: held).map { String($0.prefix { $0 != "," }) }
    #expect(refusals == [refusal].compactMap(\.self))
    #expect((file.lossOfAddresses(since: old, held: held)?.hasSuffix("will stop answering") == true) == losesAddress)
  }

  @Test(
    "A new IPv4 address needs a real interface in its network",
    arguments: [
      ("10.0.11.12/24", true), ("172.17.0.9/16", true), ("198.51.100.9/24", true), ("10.0.10.40/24", false),
      ("10.0.10.200/28", false), ("203.0.113.9/28", false), ("10.0.11.12/32", false), ("'fd11::12/64'", false),
      ("{address: 10.0.11.12/24, interface: eth0}", false), ("10.0.12.12/24", false),
      ("10.0.12.12/24, 10.0.12.13/24", false), ("10.0.12.12/24, 10.0.13.13/23", true), ("10.0.14.13/24", true),
    ])
  func farAddress(new: String, isRefused: Bool) throws {
    let own = ["eth0": "10.0.10.1/24", "eth1": "203.0.113.1/28", "docker0": "172.17.0.1/16", "lo": "198.51.100.1/24"]
    let interfaces = try own.map { name, address in
      let held = HeldAddress(address: try #require(InterfaceAddress(address)), isOurs: false)
      return NetworkInterface(index: 1, name: name, hardwareAddress: nil, isUp: true, addresses: [held])
    }
    let old = try outcome("10.0.10.39/24, 10.0.12.12/24, {address: 10.0.14.12/24, interface: eth1}").get()
    let refusals = try outcome("10.0.10.39/24, \(new)").get().addressesOutside(
      interfaces, of: old.nodes[0].name, since: old)
    #expect(refusals.count == (isRefused ? 1 : 0), "\(refusals)")
  }

  @Test(
    "A prefix that no LAN has is a warning",
    arguments: [("203.0.113.9/2", true), ("10.0.0.9/8", false), ("2001:db8::9/6", true), ("2001:db8::9/48", false)])
  func shortPrefix(address: String, warns: Bool) {
    let diagnostics = outcome("{address: '\(address)', interface: eth1}").diagnostics
    #expect(diagnostics.map { $0.message.contains("no LAN") } == (warns ? [true] : []))
  }
}
