import SimulatedScenarios
import TestTraits
import Testing

/// The cluster of the tutorial "Migrating from keepalived", for admins who do not follow its order of the hosts.
@Suite(.secondTier)
struct MigrationOrderTests {
  @Test(
    "In any order, to vipd or back, only the holder's switch interrupts clients, for at most Skew_Time",
    arguments: [[1, 2, 3], [1, 3, 2], [2, 1, 3], [2, 3, 1], [3, 1, 2], [3, 2, 1]],
    [("start-plain", "start"), ("start", "start-plain")])
  func order(_ hosts: [Int], _ start: (old: String, new: String)) throws {
    // A failback from a plain peer takes the preemption delay, and then up to Active_Down_Interval.
    let switches = zip(hosts, [5, 13, 21]).map { host, time in
      """
      at \(time)s: stop lb\(host)
        expect edge unheld for at most \(host == 1 ? "460ms" : "0s")
      at \(time).6s: \(start.new) lb\(host)
        expect laptop finds edge at lb1 within 7s
        expect edge unheld for at most 0s
      """
    }
    let text = """
      node lb1 192.168.20.31
      node lb2 192.168.20.32
      node lb3 192.168.20.33
      router edge vrid 51 addresses 192.168.20.39/24 members lb1:150,lb2:140,lb3:130 \
      preempt 3s version 2 password s3cret99 transport multicast connections ignore
      client laptop
      at 0s: \(start.old) lb1 lb2 lb3
      \(switches.joined(separator: "\n"))
      end 38s
      """
    let outcome = try Scenario(text: text).run()
    #expect(outcome.violations == [], "\(outcome.examination.transcript.text)")
  }
}
