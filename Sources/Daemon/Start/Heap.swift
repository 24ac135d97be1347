import CLinux

/// Keeps memory that was needed for a moment from staying in the process for good.
enum Heap {
  /// glibc's initial M_MMAP_THRESHOLD, in bytes.
  private static let largeBufferSize: CInt = 128 * 1024

  /// Makes each large buffer go back to the kernel when it is freed.
  ///
  /// Unless the threshold is set, glibc raises it to the largest buffer that was ever freed. Each thread that has once
  /// encoded the history then keeps megabytes in its own arena. mallopt(3)
  static func returnLargeBuffers() { mallopt(M_MMAP_THRESHOLD, largeBufferSize) }
}
