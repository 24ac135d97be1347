// `stub http|engine|process …`: runs on the hosts of a test bed in place of a proxy, dockerd, or a check script.

import Glibc
import Testbed

exit(Stubs.main(Array(CommandLine.arguments.dropFirst())))
