import Configuration
import HostTools
import NetworkTypes
import ProblemTypes
import TextOutput

/// The cluster file's warnings, as notes: an admin may have a reason for each. They omit the file's lines, which may hold
/// a password.
struct FileFindings {
  let context: DoctorContext

  /// - Parameter known: the other findings, one of which may say the same as a warning.
  func findings(besides known: [Problem]) -> [Problem] {
    let reportedAddresses = known.filter { $0.kind == .clusterFile }.compactMap(\.address)
    let unreported = context.file.warnings.filter { warning in
      !reportedAddresses.contains { $0 == warning.outsideAddress?.description }
    }
    return unreported.map(note).uniqued + containerNotes
  }

  private func note(for warning: Diagnostic) -> Problem {
    Problem(
      .clusterFile, .note, "\(warning.file):\(warning.line)", seen: warning.message,
      why: "vipd accepts this, but it may be a mistake", advice: warning.hint,
      fix: ["vipctl check \(context.file.path.shellWord)"])
  }

  /// Like the doctor's other advice for containers, these apply only in vipd's image. `vipctl check` does not show them.
  private var containerNotes: [Problem] {
    guard KeyLocation.isInImage else { return [] }
    return context.configuration.containerWarnings.map { warning in
      Problem(.clusterFile, .note, context.file.path, seen: warning, why: "the check may miss a failure", fix: [])
    }
  }
}
