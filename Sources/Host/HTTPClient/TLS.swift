// TLS for the HTTP client. OpenSSL encrypts and decrypts in memory, and a channel handler sends and receives the bytes.
//
// This uses the system's OpenSSL, so that the distribution's security updates and the host's settings apply.

import CLibssl
import Glibc
import HostTools
import NIOCore
import NetworkTypes
import Synchronization

/// How the server's certificate is verified.
public struct TLSVerifier: Sendable {
  /// Whether the certificate must be valid, by the host's certificate authorities.
  var verifies: Bool
  /// The Host header, which the certificate must match; nil for the endpoint's host.
  var name: String?
  /// Settings with other certificate authorities; nil for the host's settings.
  var settings: TLSSettings?

  /// - Parameters:
  ///   - verifies: false accepts any certificate.
  ///   - name: the Host header that the certificate must match; nil for the endpoint's host.
  public init(verifies: Bool, name: String? = nil) {
    self.verifies = verifies
    self.name = name
  }

  /// The shared settings, by whether they verify certificates: the list of certificate authorities is long.
  private static let shared = Mutex<[Bool: (settings: TLSSettings, readAt: ContinuousClock.Instant)]>([:])
  private static let maxSettingsAge = Duration.seconds(3600)

  /// The settings for a new session. The certificate authorities are read again after an hour, to include updates.
  func currentSettings() async throws(ConnectionFailure) -> TLSSettings {
    if let settings { return settings }
    let cached = Self.shared.withLockIfAvailable { shared in Self.recentSettings(shared[verifies]) }
    if case let settings?? = cached { return settings }
    // Reading them takes a while, and the caller's thread runs other checks.
    let result = await withCheckedContinuation { continuation in
      HostThread.run { continuation.resume(returning: Result(catching: readSettings)) }
    }
    return try result.get()
  }

  private func readSettings() throws(ConnectionFailure) -> TLSSettings {
    try Self.shared.withLock { shared throws(ConnectionFailure) in
      if let settings = Self.recentSettings(shared[verifies]) { return settings }
      let settings = try TLSSettings(verifies: verifies)
      shared[verifies] = (settings, .now)
      return settings
    }
  }

  private static func recentSettings(_ entry: (settings: TLSSettings, readAt: ContinuousClock.Instant)?) -> TLSSettings?
  {
    guard let entry, .now - entry.readAt < maxSettingsAge else { return nil }
    return entry.settings
  }

  /// The name in the certificate; nil if unknown, and then every certificate is rejected.
  func peer(at endpoint: ServiceEndpoint) -> String? {
    switch (name, endpoint) {
    // A Host header can have a port, and brackets around an IPv6 address (RFC 9110 §7.2); a certificate has neither.
    case (let name?, _): Self.withoutRootDot(HostAndPort.split(name[...]).host)
    case (nil, .tcp(let host, _)): Self.withoutRootDot(host[...])
    case (nil, .unix): nil
    }
  }

  /// Names in TLS (RFC 6066 §3) and in certificates do not have the trailing dot.
  private static func withoutRootDot(_ host: Substring) -> String {
    String(host.hasSuffix(".") ? host.dropLast() : host)
  }
}

/// An SSL_CTX: the settings that sessions share.
final class TLSSettings: @unchecked Sendable {
  // Thread-safe: OpenSSL uses atomic reference counts, and the settings do not change after init.
  let context: OpaquePointer

  convenience init(verifies: Bool) throws(ConnectionFailure) {
    try self.init(TLS_client_method())
    guard verifies else {
      SSL_CTX_set_verify(context, SSL_VERIFY_NONE, nil)
      return
    }
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER) { isAccepted, chain in
      // OpenSSL stops at the first problem, and looks at the dates last. Expiry must not hide behind another problem.
      guard isAccepted == 0, let certificate = X509_STORE_CTX_get0_cert(chain) else { return isAccepted }
      let hasExpired = X509_cmp_current_time(X509_get0_notAfter(certificate)) < 0
      if hasExpired { X509_STORE_CTX_set_error(chain, X509_V_ERR_CERT_HAS_EXPIRED) }
      return isAccepted
    }
    guard SSL_CTX_set_default_verify_paths(context) == 1 else { throw .tls() }
  }

  init(_ method: OpaquePointer?) throws(ConnectionFailure) {
    vipd_prepare_openssl()
    ERR_clear_error()
    guard let context = SSL_CTX_new(method) else { throw .tls() }
    self.context = context
  }

  deinit { SSL_CTX_free(context) }
}

/// A TLS session in a channel's pipeline. To later handlers, the channel becomes active at the end of the handshake.
///
/// Many servers close without a close_notify alert (RFC 8446 §6.1), so its absence is no failure. The HTTP decoder
/// still rejects an incomplete header, and a body that lacks bytes or its last chunk. A body without a length may be
/// truncated unnoticed, which cannot make a request succeed: only its status, and a text that must be found, count.
final class TLSHandler: ChannelDuplexHandler {
  typealias InboundIn = ByteBuffer
  typealias InboundOut = ByteBuffer
  typealias OutboundIn = ByteBuffer
  typealias OutboundOut = ByteBuffer

  let session: OpaquePointer
  /// Encrypted bytes from and to the network. The session owns both.
  private let incoming: OpaquePointer
  private let outgoing: OpaquePointer
  private let peer: String?
  private var state = State.handshake

  private enum State {
    case handshake
    case established
    case ended
  }

  /// - Parameter peer: the name or address that the certificate must match, if it is verified.
  convenience init(_ settings: TLSSettings, connectingTo peer: String?) throws(ConnectionFailure) {
    try self.init(settings, peer: peer)
    SSL_set_connect_state(session)
    guard let peer, !peer.isEmpty else {
      guard SSL_get_verify_mode(session) == SSL_VERIFY_NONE else {
        throw ConnectionFailure(tlsError: "the certificate cannot be verified without a host name")
      }
      return
    }
    guard SSL_set1_host(session, peer) == 1 else { throw .tls(session) }
    // RFC 6066 §3 does not allow addresses as server names.
    guard IPAddress(peer) == nil else { return }
    guard vipd_tls_set_server_name(session, peer) == 1 else { throw .tls(session) }
  }

  init(_ settings: TLSSettings, peer: String?) throws(ConnectionFailure) {
    ERR_clear_error()
    guard let session = SSL_new(settings.context) else { throw .tls() }
    guard let incoming = BIO_new(BIO_s_mem()), let outgoing = BIO_new(BIO_s_mem()) else {
      SSL_free(session)
      throw .tls()
    }
    SSL_set_bio(session, incoming, outgoing)
    self.session = session
    self.incoming = incoming
    self.outgoing = outgoing
    self.peer = peer
  }

  deinit { SSL_free(session) }

  func channelActive(context: ChannelHandlerContext) { continueHandshake(context) }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    let isWritten = unwrapInboundIn(data).withUnsafeReadableBytes { bytes in
      bytes.isEmpty || BIO_write(incoming, bytes.baseAddress, CInt(bytes.count)) == bytes.count
    }
    guard isWritten else { return fail(context) }
    continueHandshake(context)
    decrypt(context)
  }

  func channelInactive(context: ChannelHandlerContext) {
    switch state {
    case .handshake:
      context.fireErrorCaught(ConnectionFailure(tlsError: "the connection was closed during the handshake"))
    case .established, .ended: break
    }
    state = .ended
    context.fireChannelInactive()
  }

  func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
    guard state == .established else {
      promise?.fail(ChannelError.ioOnClosedChannel)
      return
    }
    ERR_clear_error()
    let isWritten = unwrapOutboundIn(data).withUnsafeReadableBytes { bytes in
      bytes.isEmpty || SSL_write(session, bytes.baseAddress, CInt(bytes.count)) == bytes.count
    }
    guard isWritten else {
      promise?.fail(ConnectionFailure.tls(session, peer: peer))
      return fail(context)
    }
    context.write(wrapOutboundOut(drainOutgoing(context)), promise: promise)
  }

  func close(context: ChannelHandlerContext, mode: CloseMode, promise: EventLoopPromise<Void>?) {
    if state == .established {
      SSL_shutdown(session)
      flushOutgoing(context)
    }
    state = .ended
    context.close(mode: mode, promise: promise)
  }

  private func continueHandshake(_ context: ChannelHandlerContext) {
    guard state == .handshake else { return }
    ERR_clear_error()
    let result = SSL_do_handshake(session)
    let code = SSL_get_error(session, result)
    // A failed handshake has output too: the alert.
    flushOutgoing(context)
    if result == 1 {
      state = .established
      context.fireChannelActive()
    } else if code != SSL_ERROR_WANT_READ {
      fail(context)
    }
  }

  private func decrypt(_ context: ChannelHandlerContext) {
    while state == .established {
      var bytes = context.channel.allocator.buffer(capacity: Self.maxRecordSize)
      ERR_clear_error()
      var code = SSL_ERROR_NONE
      bytes.writeWithUnsafeMutableBytes(minimumWritableBytes: Self.maxRecordSize) { room in
        let count = SSL_read(session, room.baseAddress, CInt(room.count))
        code = SSL_get_error(session, count)
        return max(0, Int(count))
      }
      // Reading can produce output, for example the response to a key update.
      flushOutgoing(context)
      switch code {
      case SSL_ERROR_NONE: context.fireChannelRead(wrapInboundOut(bytes))
      case SSL_ERROR_WANT_READ: return
      case SSL_ERROR_ZERO_RETURN: return close(context: context, mode: .all, promise: nil)
      default: return fail(context)
      }
    }
  }

  /// The maximum size of a record. RFC 8446 §5.1
  private static let maxRecordSize = 16 << 10

  private func flushOutgoing(_ context: ChannelHandlerContext) {
    guard BIO_ctrl_pending(outgoing) > 0 else { return }
    context.writeAndFlush(wrapOutboundOut(drainOutgoing(context)), promise: nil)
  }

  private func drainOutgoing(_ context: ChannelHandlerContext) -> ByteBuffer {
    let size = BIO_ctrl_pending(outgoing)
    var bytes = context.channel.allocator.buffer(capacity: size)
    bytes.writeWithUnsafeMutableBytes(minimumWritableBytes: size) { room in
      max(0, Int(BIO_read(outgoing, room.baseAddress, CInt(size))))
    }
    return bytes
  }

  private func fail(_ context: ChannelHandlerContext) {
    state = .ended
    context.fireErrorCaught(ConnectionFailure.tls(session, peer: peer))
    context.close(promise: nil)
  }
}

extension ConnectionFailure {
  /// OpenSSL's latest failure: the certificate's problem, or the first error in this thread's queue.
  fileprivate static func tls(_ session: OpaquePointer? = nil, peer: String? = nil) -> ConnectionFailure {
    let verifiesCertificates = session != nil && SSL_get_verify_mode(session) != SSL_VERIFY_NONE
    let verdict = verifiesCertificates ? SSL_get_verify_result(session) : Int(X509_V_OK)
    switch CInt(verdict) {
    case X509_V_OK:
      let reason = ERR_reason_error_string(ERR_peek_error()).map { String(cString: $0) }
      return ConnectionFailure(tlsError: reason ?? "the peer closed the session")
    case X509_V_ERR_HOSTNAME_MISMATCH, X509_V_ERR_IP_ADDRESS_MISMATCH:
      return ConnectionFailure(tlsError: "the certificate is not for \(peer ?? "this host")")
    case X509_V_ERR_CERT_HAS_EXPIRED:
      // Clients reject it too, so no option of the check is the cure.
      return ConnectionFailure(reason: "TLS: the certificate is not accepted: certificate has expired")
    default:
      let reason = String(cString: X509_verify_cert_error_string(verdict))
      return ConnectionFailure(tlsError: "the certificate is not accepted: \(reason)")
    }
  }
}
