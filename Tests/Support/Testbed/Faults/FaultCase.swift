// The rows of the fault table. Each fault happens to n1 of three nodes and is then undone, so n1 holds the address before and
// after.

package enum FaultCase: String, Sendable, CaseIterable {
  case kill
  case killAndRestart = "kill-and-restart"
  case suspend
  case freeze
  case linkCut = "link-cut"
  case partition
  case oneWay = "one-way"
  case addressDeleted = "address-deleted"
  case interfaceReplaced = "interface-replaced"
  case stop
  case drain
  case reload
  case brokenReload = "broken-reload"
  case upgrade
  case diskFull = "disk-full"
  case outOfDescriptors = "out-of-descriptors"
  case netlinkOverrun = "netlink-overrun"

  package var words: String {
    switch self {
    case .kill: "SIGKILL, and no restart"
    case .killAndRestart: "SIGKILL, and a restart at once"
    case .suspend: "SIGSTOP for 8 s"
    case .freeze: "frozen for 6 s"
    case .linkCut: "link cut"
    case .partition: "partition, healed"
    case .oneWay: "one-way link, healed"
    case .addressDeleted: "address deleted"
    case .interfaceReplaced: "interface deleted, made again"
    case .stop: "planned stop, and start"
    case .drain: "drain, and resume"
    case .reload: "reload"
    case .brokenReload: "reload of a broken file"
    case .upgrade: "upgrade"
    case .diskFull: "disk full, drain and resume"
    case .outOfDescriptors: "all descriptors for clients taken"
    case .netlinkOverrun: "netlink overrun while stopped"
    }
  }

  /// How often the address moves with vipd, there and back.
  package var expectedMoves: Int {
    switch self {
    // n1 keeps the address during the partition, so only n2 takes it.
    case .partition: 1
    case .kill, .suspend, .freeze, .linkCut, .oneWay, .interfaceReplaced, .stop, .drain, .diskFull,
      .netlinkOverrun:
      2
    case .killAndRestart, .addressDeleted, .reload, .brokenReload, .upgrade, .outOfDescriptors: 0
    }
  }
}
