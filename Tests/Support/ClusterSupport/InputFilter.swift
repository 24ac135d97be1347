// A firewall on one host, for tests of what others see of it.

import Testbed

extension TestbedNode {
  /// - Parameter rule: in nft's language, for the packets that arrive on eth0.
  func filterInput(_ rule: String) throws {
    try require("nft", ["table inet closed { chain input { type filter hook input priority 0; iif eth0 \(rule); }; }"])
  }

  func openInput() throws { try require("nft", ["delete table inet closed"]) }
}
