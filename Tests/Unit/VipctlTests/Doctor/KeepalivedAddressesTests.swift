import FoundationEssentials
import Glibc
import HostTools
import NetworkTypes
import Testing

@testable import Doctor

/// Which virtual addresses `vipctl doctor` finds in the configuration of a keepalived.
struct KeepalivedAddressesTests {
  /// Each address and the name of its file, for a keepalived with `main` as its file, and `more` as more.conf beside it.
  private func found(in main: String, more: String = "", options: [String] = []) throws -> [String] {
    var template = Array("/tmp/vipctl-keepalived-XXXXXX".utf8CString)
    let directory = String(cString: try #require(mkdtemp(&template))) + "/"
    defer { try? FileManager.default.removeItem(atPath: directory) }
    try Data(main.utf8).write(to: URL(filePath: directory + "main.conf"))
    try Data(more.utf8).write(to: URL(filePath: directory + "more.conf"))
    let commandLine = (["keepalived", "-f", directory + "main.conf"] + options).joined(separator: "\0")
    return KeepalivedProcess(commandLine: commandLine).virtualAddresses.map { address, file in
      "\(address) in \(file.trimmingPrefix(directory))"
    }
  }

  private func instance(with lines: String...) -> String {
    "vrrp_instance a {\n virtual_ipaddress {\n\(lines.joined(separator: "\n"))\n }\n}\n"
  }

  @Test("An address in an included file is found", arguments: ["include more.conf", "includer mo*.conf"])
  func included(line: String) throws {
    #expect(try found(in: line, more: instance(with: "10.0.10.39/24 dev eth0")) == ["10.0.10.39 in more.conf"])
  }

  @Test("An address behind a parameter is found")
  func parameter() throws {
    #expect(try found(in: "$VIP=10.0.10.39\n" + instance(with: "${VIP}/24")) == ["10.0.10.39 in main.conf"])
  }

  @Test("A comment, an unused parameter, a virtual server, and a longer address are not taken for the address")
  func similarAddresses() throws {
    let others = "$OLD=10.0.10.3\nvirtual_server 10.0.10.3 80 {\n}\n"
    let text = others + instance(with: "# 10.0.10.3/24", "10.0.10.39/24 ! was 10.0.10.3")
    #expect(try found(in: text) == ["10.0.10.39 in main.conf"])
  }

  @Test("A condition compares with the option --config-id, or else with the host's name")
  func conditions() throws {
    let hostName = try #require(SmallFile.text("/proc/sys/kernel/hostname")).prefix { !".\n".contains($0) }
    let text = instance(with: "@\(hostName) 10.0.10.38", "@chosen-id 10.0.10.39")
    #expect(try found(in: text) == ["10.0.10.38 in main.conf"])
    #expect(try found(in: text, options: ["--config-id=chosen-id"]) == ["10.0.10.39 in main.conf"])
  }

  @Test("Mistakes in the file do not hide an address")
  func mistakes() throws {
    let text = "include *.conf\nglobal_defs {\nvrrp_instance a {\n virtual_ipaddress\n 10.0.10.39\n}\n"
    #expect(try found(in: text) == ["10.0.10.39 in main.conf"])
  }
}
