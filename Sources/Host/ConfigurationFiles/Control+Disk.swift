import Configuration
import Glibc
import HostTools
import TextOutput

extension ClusterConfiguration.Control {
  /// Why vipd could not create the directory of its socket, of which it creates only the last level; nil if nothing is
  /// known against it. May block.
  public var obstacleToSocket: String? {
    guard let parent = socket.directoryPrefix, let above = String(parent.dropLast()).directoryPrefix,
      access(parent, F_OK) != 0
    else { return nil }
    let isBelowFile: Bool = errno == ENOTDIR
    var lacksLevelAbove: Bool { access(above, F_OK) != 0 && errno != EACCES }
    guard isBelowFile || lacksLevelAbove else { return nil }
    return "vipd cannot create the directory of control.socket: \(systemError(errno))"
  }

  /// What to do about an ``obstacleToSocket``.
  public var socketAdvice: String {
    "choose a path in /run/vipd, or create \(socket.directoryPrefix ?? "/") now and at each boot"
  }
}
