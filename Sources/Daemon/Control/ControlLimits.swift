import NIOCore

/// Limits for clients, so that they can neither starve the daemon nor lock its admin out.
struct ControlLimits: Sendable {
  /// Maximum number of connections for each listener; a further one replaces an idle one, or gets status 503.
  /// TCP clients cannot use up the connections of vipctl.
  var connections = 64
  /// Maximum number of event streams for each listener.
  var eventStreams = 32
  /// Time limit for a request, including its body.
  var requestTimeout = TimeAmount.seconds(10)
  /// Time limit for a client to receive a response.
  var writeTimeout = TimeAmount.seconds(10)
  /// How long a connection stays open after the response, unless the client closes it.
  var lingerTime = TimeAmount.seconds(1)
  /// Interval of the keep-alive comments in event streams.
  var keepAlive = TimeAmount.seconds(15)
  /// Time limit for the VRRP thread to return its status. After that, clients get an error.
  var statusTimeout = TimeAmount.seconds(2)
  /// How long a status is cached.
  var statusFreshness = TimeAmount.milliseconds(20)
  /// Maximum size of a request's header fields, in bytes.
  var headerSize = 16 << 10
  /// Maximum size of a request's body, in bytes. No command uses a body.
  var bodySize = 16 << 10
  /// Maximum number of bytes that a connection may send. The largest request fits, even in chunks of one byte.
  var inputSize = 128 << 10
}
