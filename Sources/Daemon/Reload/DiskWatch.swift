import HostTools
import NetworkTypes
import Status

/// Compares the files on disk with those in effect, regularly and on request, and tells the ``FileLedger``.
final class DiskWatch {
  /// When the last comparison began.
  private(set) var examinedAt: Instant = .now()
  private var isRequested: Bool = false
  /// Whether a regular comparison waits for the disk.
  private var isBusy: Bool = false
  private let source: ClusterSource
  private let context: NodeContext

  init(_ context: NodeContext, source: ClusterSource) {
    self.context = context
    self.source = source
  }

  /// Makes the next comparison due now.
  func request() { isRequested = true }

  /// Whether ``examine()`` must be called now.
  func takeDueComparison(at now: Instant) -> Bool {
    guard !isBusy, isRequested || now - examinedAt >= ConfigurationStatus.examinationInterval else { return false }
    isBusy = true
    return true
  }

  nonisolated(nonsending) func examine() async {
    defer { isBusy = false }
    var source: ClusterSource = source
    source.acceptsRecentCopy = isBusy && !isRequested
    isRequested = false
    let begin: Instant = .now()
    let compared: LoadedConfiguration = context.file
    let found: FileLedger.DiskState = await source.diskState(in: context)
    // A reload has come between.
    guard compared.digest == context.file.digest, compared.requiredFiles == context.file.requiredFiles else {
      return request()
    }
    examinedAt = begin
    context.record(.examined(found, begin: begin))
  }
}
