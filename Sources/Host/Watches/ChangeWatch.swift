// Notifications about files, links, and ports, so that trackers find a change before the interval is over.

import CLinux
import Glibc
import HostTools
import NetworkTypes
import Synchronization
import SystemPackage
import TextOutput

/// A descriptor that becomes readable when something on this host changes.
///
/// The functions that create a watch return nil if the host is out of descriptors or inotify watches, or if there is
/// nothing to watch.
public final class ChangeWatch: Sendable {
  /// The shortest time between two looks at changes: some files and links change thousands of times a second.
  public static let minInterval = Duration.milliseconds(20)
  private static let bufferSize = 8192

  /// The descriptor that is readable while notifications wait. It is closed with the watch.
  public var descriptor: CInt { source.rawValue }
  private let source: FileDescriptor
  /// The only file that matters in a directory. Nil if every notification matters.
  private let name: [UInt8]?
  private let isAtEnd = Atomic(false)

  /// For a watch from ``response(to:at:)``: whether the other end of the Unix socket has closed the connection.
  public var hasEnded: Bool { isAtEnd.load(ordering: .relaxed) }

  /// Watches the links of this host (rtnetlink).
  public static func links() -> ChangeWatch? { ChangeWatch(clinux_watch_links(), name: nil) }

  /// Watches for a process on this host that stops listening on a TCP port, or ends.
  public static func listeners(on port: UInt16) -> ChangeWatch? {
    ChangeWatch(clinux_watch_listeners(port), name: nil)
  }

  /// Sends `request` to a Unix socket, and watches for each part of the response, and for its end.
  public static func response(to request: String, at path: String) -> ChangeWatch? {
    let kind = CInt(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue | SOCK_NONBLOCK.rawValue)
    guard let watch = ChangeWatch(socket(AF_UNIX, kind, 0), name: nil) else { return nil }
    guard let address = RawSocketAddress(path: path) else { return nil }
    let connectResult = address.withPointer { connect(watch.descriptor, $0, $1) }
    guard connectResult == 0 else { return nil }
    guard send(watch.descriptor, request, request.utf8.count, CInt(MSG_NOSIGNAL)) > 0 else { return nil }
    return watch
  }

  /// Watches for writes to a file that is never replaced (inotify).
  public static func writes(to path: String) -> ChangeWatch? {
    let watch = ChangeWatch(inotify_init1(CInt(IN_NONBLOCK | IN_CLOEXEC)), name: nil)
    guard let watch, watch.add(path, IN_MODIFY) else { return nil }
    return watch
  }

  /// Watches for a file to be created, removed, replaced, or written. The watch misses a replacement of the file's
  /// directory, which the next regular check finds.
  public static func file(_ path: String) -> ChangeWatch? {
    var link = stat()
    let isLink = lstat(path, &link) == 0 && link.st_mode & S_IFMT == S_IFLNK
    // The way to the target of a symbolic link may lead through any file in the directory.
    let name = isLink ? nil : path.utf8.split(separator: UInt8(ascii: "/")).last.map(Array.init)
    let watch = ChangeWatch(inotify_init1(CInt(IN_NONBLOCK | IN_CLOEXEC)), name: name)
    let directory = path.directoryPrefix ?? "."
    let events = IN_CREATE | IN_DELETE | IN_MOVED_TO | IN_MOVED_FROM | IN_CLOSE_WRITE
    guard let watch, watch.add(directory, events) else { return nil }
    // The target may be in another directory. Its link count changes if another file replaces it.
    if isLink { _ = watch.add(path, IN_CLOSE_WRITE | IN_ATTRIB | IN_MOVE_SELF) }
    return watch
  }

  private init?(_ descriptor: CInt, name: [UInt8]?) {
    guard descriptor >= 0 else { return nil }
    source = FileDescriptor(rawValue: descriptor)
    self.name = name
  }

  deinit { try? source.close() }

  private func add(_ path: String, _ events: CInt) -> Bool {
    inotify_add_watch(descriptor, path, UInt32(events)) >= 0
  }

  /// Returns at a change, or at `deadline`.
  public func untilChange(or deadline: Instant, _ descriptors: any DescriptorWaiting) async {
    while await descriptors.untilReadable([descriptor], or: deadline) {
      if readNotifications() { return }
      // Other files in the directory may change all the time.
      await CheckLoop.shared.sleep(until: min(deadline, .now() + Self.minInterval))
    }
  }

  /// Reads all notifications, and returns whether one of them matters.
  public func readNotifications() -> Bool {
    var hasChanged = false
    var bytes = [UInt8](repeating: 0, count: Self.bufferSize)
    // The descriptor does not block, so reading fails when no notification is left.
    while let count = try? bytes.withUnsafeMutableBytes({ try source.read(into: $0) }) {
      guard count > 0 else {
        isAtEnd.store(true, ordering: .relaxed)
        return true
      }
      hasChanged = hasChanged || isRelevant(bytes[..<count])
    }
    return hasChanged
  }

  /// Whether one of the notifications matters. If one file is watched, an inotify event matters if it has that file's
  /// name, or no name, like the report of lost events.
  private func isRelevant(_ events: ArraySlice<UInt8>) -> Bool {
    guard let name else { return true }
    var rest = events
    while !rest.isEmpty {
      let length = Int(rest.withUnsafeBytes { $0.loadUnaligned(as: inotify_event.self).len })
      rest = rest.dropFirst(MemoryLayout<inotify_event>.size)
      let file = rest.prefix(length).prefix { $0 != 0 }
      if file.isEmpty || file.elementsEqual(name) { return true }
      rest = rest.dropFirst(length)
    }
    return false
  }
}
