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

  @Test("Ordinary updates need no command that reads other programs' elements")
  func elementCommands() {
    let address = ip("10.0.10.39")
    let keeper = ip("10.0.10.31")
    var idle = ConnectionRules(lease: .seconds(4))
    idle.keepers = [address: keeper]
    var busy = idle
    busy.elsewhere = [ClientConnection(from: (ip("10.0.10.250"), 50_000), to: (address, 80)): keeper]
    let table = RuleScript(family: .ipv4, name: "test")
    let pause = ResetPauseScript(family: .ipv4, name: "test").update(to: [address: .seconds(1)])
    for script in [
      table.update(from: nil, to: busy), table.update(from: busy, to: busy), table.update(from: busy, to: idle), pause,
    ] {
      #expect(script.contains("elements = ") && !script.contains(" element "))
    }
  }

  @Test(
    "Elements are deleted one by one only from an incomplete or a long list",
    arguments: [(1000, true, false), (1001, true, true), (1, false, true)])
  func deletion(remaining: Int, isComplete: Bool, deletes: Bool) {
    func rules(count: Int) -> ConnectionRules {
      var rules = ConnectionRules(lease: .seconds(4))
      rules.isComplete = isComplete
      for port in 1...UInt16(count) {
        let connection = ClientConnection(from: (ip("10.0.10.250"), port), to: (ip("10.0.10.39"), 80))
        rules.here.insert(connection)
        rules.elsewhere[connection] = ip("10.0.10.31")
      }
      return rules
    }
    let script = RuleScript(family: .ipv4, name: "test").update(
      from: rules(count: remaining + 1), to: rules(count: remaining))
    #expect(script.ranges(of: "delete element").count == (deletes ? 3 : 0))
    #expect(script.ranges(of: "10.0.10.250").count == 3 * (deletes ? 1 : remaining))
  }

  @Test("The thread rests only after an expensive script, for as long, and at most half a second")
  func rest() {
    #expect(NftablesSession.rest(after: .milliseconds(100)) == nil)
    #expect(NftablesSession.rest(after: .milliseconds(101)) == .milliseconds(101))
    #expect(NftablesSession.rest(after: .seconds(4)) == .milliseconds(500))
  }
}
