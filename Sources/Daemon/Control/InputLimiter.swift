import NIOCore

/// Limits how many bytes of a connection reach the HTTP decoder, and reports each read beyond that as an error.
///
/// The decoder's own limits do not count blanks, or anything after an upgrade, although it keeps those bytes.
final class InputLimiter: ChannelInboundHandler {
  typealias InboundIn = ByteBuffer
  struct LimitExceeded: Error {}

  private var remainingBytes: Int

  init(maxBytes: Int) { remainingBytes = maxBytes }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    if remainingBytes > 0 { context.fireChannelRead(data) }
    remainingBytes -= unwrapInboundIn(data).readableBytes
    if remainingBytes < 0 { context.fireErrorCaught(LimitExceeded()) }
  }
}
