// Reads a cluster file for a command that needs a valid one.

import ArgumentParser
import Configuration
import ConfigurationFiles
import HostTools
import TextOutput

extension ClusterConfiguration {
  /// Reads a file, and prints everything that is wrong with it.
  ///
  /// - Parameter invalid: the exit code if the file is invalid.
  /// - Throws: that exit code, or why the file cannot be read.
  static func read(_ file: String, _ style: TextStyle, invalid: ExitCode = .failure) throws -> ClusterConfiguration {
    let outcome = try ClusterFile.load(path: file)
    for diagnostic in outcome.diagnostics { Terminal.writeToStandardError(diagnostic.rendered(style)) }
    guard let configuration = outcome.configuration else {
      Terminal.report("\(file): invalid cluster file (fix the errors above)")
      throw invalid
    }
    return configuration
  }
}
