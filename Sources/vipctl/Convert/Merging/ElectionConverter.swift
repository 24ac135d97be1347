import Configuration
import NetworkTypes
import RouterTypes
import TextOutput
import VRRP

/// Converts the settings of a virtual router's election: version, interval, password, checksum, and preemption.
///
/// The "best" host is the one whose instance has the highest priority. If the hosts differ, its settings are used.
struct ElectionConverter {
  let router: MatchedRouter
  let log: FindingLog

  /// Sets the version, the interval, and the password or the form of the checksum.
  func setProtocol(of entry: inout ClusterConfiguration.VirtualRouterEntry) {
    let version = router.commonValue(of: "version", log: log, \.version)
    if entry.families.count > 1 { log.cannotShareElection(of: router, because: "vipd advertises IPv4 and IPv6") }
    var centiseconds = Int((router.best.interval * 100).rounded())
    if version == 2, entry.families == [.ipv4] {
      entry.version = .v2
      entry.password = password()
      let seconds = router.commonValue(of: "advert_int", log: log) { max(1, Int($0.instance.interval.rounded())) }
      if seconds * 100 != centiseconds {
        log.note(
          "advert_int: version 2 supports only whole seconds, and keepalived rounds it to \(seconds)", at: router.place)
      }
      centiseconds = seconds * 100
    } else {
      if router.best.password != nil {
        log.note("authentication: not supported by version 3, and keepalived ignores it too", at: router.place)
      }
      if router.members[0].usesV2Checksum { entry.checksum = .rfc9568 }
      if router.best.usesOldChecksum { log.cannotShareElection(of: router, because: "old_unicast_checksum") }
    }
    guard let interval = AdvertisementInterval(centiseconds: centiseconds) else {
      log.error(
        "advert_int \(router.best.interval): must be at most 40.95 s (lower it on all hosts first)", at: router.place)
      return
    }
    entry.interval = interval
  }

  /// The password for version 2. Nil if keepalived sends none, or one that vipd cannot send.
  private func password() -> ClusterConfiguration.Password? {
    guard let bytes = router.commonValue(of: "the password", log: log, \.password) else {
      if router.best.password != nil {
        log.note(
          "auth_pass: keepalived ignores it with vrrp_strict or auth_hmac, and without auth_type", at: router.place)
      }
      return nil
    }
    guard router.best.authenticationType == "PASS" else {
      log.cannotShareElection(of: router, because: "vipd has `signing` instead of AH")
      return nil
    }
    guard let text = String(validating: bytes, as: UTF8.self), let password = SimplePassword(text),
      !password.text.hasUndecodedBytes
    else {
      log.cannotShareElection(of: router, because: "the password's 8 bytes are not UTF-8")
      return nil
    }
    if let count = router.best.password?.utf8.count, count > KeepalivedSettings.maxPasswordBytes {
      log.note("auth_pass: only its first 8 bytes are used", at: router.place)
    }
    return .text(password)
  }

  /// The preemption of the best host, which is the one that comes back and preempts.
  func preemption(at interval: AdvertisementInterval) -> Preemption {
    let best = router.members[0]
    for member in router.members where member.preemption == .immediate {
      let restrictsPreemption = !member.groupLeader.preempts || member.groupLeader.preemptDelay > 0
      guard restrictsPreemption else { continue }
      let ignored =
        member.startsAsMaster
        ? "nopreempt and preempt_delay with 'state MASTER'"
        : "nopreempt with priority 255, and preempt_delay in strict mode"
      log.note(
        "keepalived ignores \(ignored)", about: "\(member.host.name)",
        at: member.instance.place)
    }
    for member in router.members where member.preemption != best.preemption {
      log.warning(
        "nopreempt or preempt_delay differs from \(best.host.name), whose setting all nodes get (see `preempt`)",
        about: "\(member.host.name)", at: member.instance.place)
    }
    guard best.preemption == .immediate else { return best.preemption }
    log.note(
      "without `preempt`, a host would take the address back only after 10 s of good health",
      at: best.instance.place)
    // keepalived is a Backup for three intervals first, and a notify_backup script may need that time.
    return .after(interval.duration * 3)
  }
}
