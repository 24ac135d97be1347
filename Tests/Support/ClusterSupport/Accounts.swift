// Users and groups for the hosts of a test bed.

import Testbed
import Testing

extension TestbedNode {
  /// Adds accounts: those of the package, and two people.
  func addAccounts() throws {
    let accounts = [
      "passwd": "vipd:x:2000:2000::/:/bin/false\nalice:x:2001:2001::/:/bin/sh\nbob:x:2002:2002::/:/bin/sh\n"
        + "vipd-checks:x:2004:2004::/:/bin/false\nvipd-docker:x:2005:2005::/:/bin/false\n"
        + "vipd-requests:x:2007:2007::/:/bin/false\n",
      "group":
        "vipd:x:2000:\nalice:x:2001:\nbob:x:2002:\nvipd-admin:x:2003:bob\ndocker:x:2006:vipd\nvipd-requests:x:2007:\n",
    ]
    for (file, lines) in accounts {
      // They come before the machine's own accounts, which may have the same names.
      let result = try run(
        "sh", ["-c", "cat - /etc/\(file) >/run/\(file) && mount --bind /run/\(file) /etc/\(file)"], input: lines)
      try #require(result.status.isSuccess, "\(result.output)")
    }
  }
}
