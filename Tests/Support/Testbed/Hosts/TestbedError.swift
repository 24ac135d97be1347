import Glibc
import TextOutput

/// Errors of the test bed: `subject: cause (remedy)`.
public struct TestbedError: Error, Sendable, Hashable, CustomStringConvertible {
  public var subject: String
  public var cause: String
  public var remedy: String?

  public init(_ subject: String, cause: String, remedy: String? = nil) {
    self.subject = subject
    self.cause = cause
    self.remedy = remedy
  }

  /// A failed system call.
  public init(_ subject: String, errno number: Int32, remedy: String? = nil) {
    self.init(subject, cause: systemError(number), remedy: remedy)
  }

  public var description: String { "\(subject): \(cause)" + (remedy.map { " (\($0))" } ?? "") }
}
