import Testbed
import Testing

@testable import compare

/// The names of the comparison's cases, and which cases are played.
struct CaseTests {
  @Test("A seed always draws the same cases, and each can be played again by its name")
  func names() throws {
    let cases = Case.drawn(count: 200, seed: 1)
    #expect(cases == Case.drawn(count: 200, seed: 1))
    #expect(cases != Case.drawn(count: 200, seed: 2))
    #expect(try cases.map { try Case(name: $0.name) } == cases)
  }

  @Test("The seed decides the phases, and they cover a check's whole interval")
  func phases() throws {
    let subject = try Case(name: "service-crash/holder/drill/script")
    #expect(Comparison.phases(of: subject, seed: 1) == Comparison.phases(of: subject, seed: 1))
    let all = (1...100).flatMap { Comparison.phases(of: subject, seed: $0) }
    #expect(Set(all.map { Int($0 / .milliseconds(100)) }) == Set(0..<10))
  }

  @Test("The fixed set and the drawn cases have each value of each dimension")
  func coverage() throws {
    for cases in [try Case.fixedSet(), Case.drawn(count: 400, seed: 1)] {
      #expect(Set(cases).count == cases.count)
      #expect(Set(cases.map(\.fault)) == Set(Fault.allCases))
      #expect(Set(cases.map(\.place)) == Set(Place.allCases))
      #expect(Set(cases.map(\.length)) == Set(Length.allCases))
      #expect(Set(cases.flatMap(\.setup.features)) == Set(Feature.allCases))
    }
  }

  @Test(
    "An invalid name of a case is rejected with advice",
    arguments: [
      ("host-pause", "FAULT/PLACE/LENGTH/SET-UP"),
      ("host-pause/master/2s/plain", "'master' is none of holder, standby, all"),
      ("host-pause/holder/2s/script+unit", "script and unit exclude each other"),
      ("unit-failure/holder/2s/plain", "unit-failure needs unit"),
      ("service-crash/all/drill/script", "a drill follows the holder"),
      ("nothing/all/for-good/isolated", "isolated needs two-networks"),
      ("reload/all/5s/plain", "the length of reload is moment or repeated"),
    ])
  func wrongName(name: String, advice: String) throws {
    let error = try #require(throws: InputError.self) { try Case(name: name) }
    #expect(error.description.contains(advice))
  }

  private static let setups = Case.drawn(count: 100, seed: 1).map(\.setup)

  @Test("vipd has its defaults, except for the web proxy's settings, and so has keepalived on request")
  func defaults() {
    for setup in Self.setups {
      #expect(setup.has(.webProxy) || !setup.vipdFile.contains(/interval|timeout|weight|lease|connections/))
      let file = setup.keepalivedFile(for: "n1", .defaults, isWeighted: false)
      #expect(!file.contains(/advert_int 0|timeout|delay|weight -|higher_prio|garp/), "\(file)")
    }
  }

  @Test("The tuned keepalived has vipd's interval, and never a weight together with a delay or nopreempt")
  func tuned() {
    for setup in Self.setups {
      for isWeighted in [false, setup.allowsWeight] {
        let file = setup.keepalivedFile(for: "n1", .expert, isWeighted: isWeighted)
        #expect(file.contains("vrrp_higher_prio_send_advert true"))
        #expect(file.contains("advert_int 0.3") == setup.vipdFile.contains("interval: 300ms"))
        #expect(file.contains("weight -") == isWeighted)
        #expect(file.contains(/preempt_delay|nopreempt/) != isWeighted, "\(file)")
      }
    }
  }
}
