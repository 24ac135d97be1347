/// The cases that open Benchmarks.md, in an admin's words. They are chosen by how common they are, and not by who wins.
struct Highlights {
  let title: String
  /// The name of each case in the fixed set, and its description.
  let cases: KeyValuePairs<String, String>

  static let all = [
    Highlights(
      title: "Maintenance",
      cases: [
        "restart/holder/moment/plain": "You restart the daemon on the holder",
        "drain/holder/for-good/plain": "You drain vipd, or stop keepalived",
        "drain/holder/for-good/three+script+nat+web-proxy": "The same, with connections: keep, at 300 ms",
        "stop/holder/for-good/three+script+nat+web-proxy": "You stop either, with connections: keep, at 300 ms",
      ]),
    Highlights(
      title: "The holder fails",
      cases: [
        "host-crash/holder/for-good/plain": "It loses power",
        "link-down/holder/for-good/plain": "Its cable is pulled",
        "link-down/holder/moment/plain": "Its link is down for 0.3 s",
        "host-pause/holder/2s/plain": "It is frozen for 2 s, like a paused VM",
        "service-crash/holder/for-good/script": "Its service crashes",
        "service-stall/holder/for-good/script": "Its service hangs",
      ]),
    Highlights(
      title: "A switch drops only IP packets (first 75 s)",
      cases: [
        "port-drops-ip/holder/for-good/plain": "On the holder's port",
        "port-drops-ip/standby/for-good/plain": "On the standby's port",
      ]),
    Highlights(
      title: "Other failures",
      cases: [
        "firewall-vrrp/standby/for-good/plain": "A standby's firewall blocks VRRP",
        "backend-failure/all/2s/three+script": "The health check fails on all nodes for 2 s",
        "daemon-kill/all/for-good/plain": "All daemons are killed, without systemd (first 15 s)",
      ]),
  ]

  /// The results of these cases, each with its description.
  func rows(in report: Report) -> [(label: String, result: CaseResult)] {
    cases.flatMap { name, label in report.results.cases.filter { $0.name == name }.map { (label, $0) } }
  }
}
