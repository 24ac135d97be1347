import ArgumentParser
import Configuration
import Convert
import Doctor
import HostTools
import NetworkTypes
import SystemPackage
import TextOutput

/// vipctl convert: converts the keepalived.conf of several hosts to one cluster file, and reports everything that
/// differs.
struct ConvertCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "convert",
    abstract: "Convert keepalived configuration files to a cluster file.",
    discussion: """
      Pass each host's file as NAME=FILE, or as FILE if its router_id is the name. If one file serves all hosts (with @NAME in \
      front of lines), pass it for each host: swarm1=keepalived.conf swarm2=keepalived.conf.

      Prints the cluster file, and on standard error the settings that have no equivalent. Run `vipctl check` on \
      the result.
      """)

  @Argument(
    help: ArgumentHelp("The hosts' files, in order of preference.", valueName: "[name=]file"),
    completion: .file(extensions: ["conf"]))
  var files: [String]

  @Option(help: ArgumentHelp("The cluster's name in the new file.", valueName: "name"))
  var cluster = "converted"

  @Option(
    help: ArgumentHelp(
      "A host's own address, if its file does not have it, or if it has no file. Can be repeated, or be a list with commas.",
      valueName: "name=address"))
  var address: [String] = []

  @Option(
    name: .shortAndLong,
    help: ArgumentHelp(
      "Write the cluster file to this path, which must not exist.",
      discussion: "Its mode is 600, because it can contain passwords.", valueName: "path"))
  var output: String?

  func run() throws {
    let addresses = try givenAddresses()
    guard files.count <= SizeLimits.nodes else {
      throw CommandFailure("there are \(files.count) hosts, but only \(SizeLimits.nodes) are allowed")
    }
    let inputs = ConversionFiles()
    var hosts: [KeepalivedHost] = []
    for argument in files { hosts.append(try host(argument, after: hosts, from: inputs)) }
    let failures = inputs.includeFailures.withLock { $0.uniqued }
    for failure in failures { Terminal.report("error: cannot include \(failure)") }
    guard failures.isEmpty else {
      throw CommandFailure("no cluster file was generated (convert needs a readable copy of each included file)")
    }
    guard Set(hosts.map(\.name)).count == hosts.count else {
      throw ValidationError("two hosts have the same name; give each as NAME=FILE")
    }
    let conversion = KeepalivedConversion(
      of: hosts, cluster: cluster, addresses: addresses, inspector: inputs.inspector)
    // The findings are printed only in a run that has all the hosts' addresses.
    guard conversion.questions.isEmpty else { throw CommandFailure(message(forMissingAddresses: conversion.questions)) }
    for finding in conversion.findings { Terminal.report("\(finding)") }
    guard let configuration = conversion.configuration else { throw CommandFailure("no cluster file was generated") }
    try write(conversion.text)
    if let output {
      Terminal.report("note: \(output) has mode 600, because it can contain passwords")
    }
    if configuration.needsKey {
      Terminal.report("note: the nodes also need a cluster key (\(KeyLocation.advice))")
    }
  }

  /// The error message for missing addresses of hosts, with a command line for the admin to complete.
  private func message(forMissingAddresses missing: [String]) -> String {
    let words = ["vipctl"] + CommandLine.arguments.dropFirst() + missing.flatMap { ["--address", $0] }
    let others =
      missing.contains { $0.hasPrefix("OTHER_HOST=") } ? " Name each other host, or better add its file." : ""
    let stability =
      missing.contains { $0.contains("=IPV6") }
      ? " Use IPv6 addresses that never change, such as the link-local ones." : ""
    return
      "the files lack addresses of the hosts themselves (`ip -brief address` there).\(others)\(stability) Replace the placeholders in:\n"
      + words.map(\.shellWord).joined(separator: " ")
  }

  /// Reads the host that an argument names: `NAME=FILE`, or only a file. Without a name, the file's `router_id` is
  /// used.
  private func host(_ argument: String, after hosts: [KeepalivedHost], from inputs: ConversionFiles) throws
    -> KeepalivedHost
  {
    let parts = argument.split(separator: "=", maxSplits: 1).map(String.init)
    let hasName = parts.count == 2 && !parts[0].contains("/")
    let path = hasName ? parts[1] : argument
    let givenName = hasName ? parts[0] : nil
    let source = try inputs.mainFile(at: path)
    let file = KeepalivedFile(reading: source, configurationID: givenName ?? "") { pattern, includingFile in
      inputs.includes(pattern, of: includingFile, main: path)
    }
    // Many files have the router_id of an example.
    let isRouterIDTaken = hosts.contains { $0.name == file.routerID }
    let nameInFile = isRouterIDTaken ? nil : file.routerID
    return KeepalivedHost(name: givenName ?? nameInFile ?? "node\(hosts.count + 1)", file: file)
  }

  private func givenAddresses() throws -> [String: [IPAddress]] {
    var addresses: [String: [IPAddress]] = [:]
    for text in address.flatMap({ $0.split { $0 == "," || $0.isWhitespace } }) {
      let parts = text.split(separator: "=", maxSplits: 1)
      guard parts.count == 2, let address = IPAddress(parts[1]) ?? InterfaceAddress(parts[1])?.ip else {
        let hint: String = parts.last.flatMap(TypingMistake.hint).map { " (\($0))" } ?? ""
        throw ValidationError("--address \(text): must be NAME=ADDRESS\(hint)")
      }
      addresses[String(parts[0]), default: []].append(address)
    }
    return addresses
  }

  private func write(_ text: String) throws {
    guard let output else { return Terminal.write(text) }
    do {
      try NewFile(contents: Array(text.utf8), permissions: .ownerReadWrite).write(to: output)
    } catch let error as Errno {
      throw CommandFailure("\(output): \(systemError(error.rawValue))")
    }
  }
}
