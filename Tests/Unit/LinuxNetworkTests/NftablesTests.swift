import NetworkTypes
import Testing

@testable import LinuxNetwork

/// vipd shares nftables with other programs, which may have another version, and very large sets.
@Suite struct NftablesTests {
  @Test("Each set and map is declared with typeof", arguments: IPFamily.allCases)
  func declarations(family: IPFamily) {
    let table = RuleScript(family: family, name: "test")
    let pause = ResetPauseScript(family: family, name: "test")
    for script in [table.definition, table.resetsDefinition(isOwned: true), pause.definition(isOwned: true)] {
      #expect(script.contains("typeof"))
      #expect(!script.contains(/\btype \w+_addr/))
    }
  }

  @Test("Only the end of a connection needs a command that reads other programs' elements")
  func elementCommands() {
    let address = ip("10.0.10.39")
    let keeper = ip("10.0.10.31")
    var idle = ConnectionRules(lease: .seconds(4))
    idle.keepers = [address: keeper]
    var busy = idle
    busy.elsewhere = [ClientConnection(from: (ip("10.0.10.250"), 50_000), to: (address, 80)): keeper]
    let table = RuleScript(family: .ipv4, name: "test")
    let pause = ResetPauseScript(family: .ipv4, name: "test").update(to: [address: .seconds(1)])
    for script in [table.update(from: nil, to: busy), table.update(from: busy, to: busy), pause] {
      #expect(script.contains("elements = ") && !script.contains(" element "))
    }
    #expect(table.update(from: busy, to: idle).contains("delete element"))
  }

  @Test("The thread rests only after an expensive script, and then for as long")
  func rest() {
    #expect(NftablesSession.rest(after: .milliseconds(100)) == nil)
    #expect(NftablesSession.rest(after: .milliseconds(101)) == .milliseconds(101))
  }
}
