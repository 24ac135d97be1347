// vipctl convert: converts the keepalived.conf of several hosts to one cluster file, and reports everything that differs.

import ArgumentParser
import Configuration
import Convert
import Doctor
import Glibc
import HealthChecks
import HostTools
import NetworkTypes
import TextOutput

struct ConvertCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "convert",
    abstract: "Convert keepalived's configurations to a cluster file.",
    discussion: """
      Give the file of every host as NAME=FILE, or as FILE if its router_id is the name. If one file serves all hosts (with @NAME in \
      front of lines), give it for each host: swarm1=keepalived.conf swarm2=keepalived.conf.

      Prints the cluster file on standard output. Prints settings that have no equivalent, with \
      their position and what to do about them, on standard error. Run `vipctl check` on the result.

      Exit codes: 0 success; 1 no cluster file could be made, with the reason on standard error; 64 wrong usage.
      """)

  @Argument(
    help: ArgumentHelp("The files of the hosts, in order of preference.", valueName: "[name=]file"),
    completion: .file(extensions: ["conf"]))
  var files: [String]

  @Option(help: ArgumentHelp("The cluster's name in the new file.", valueName: "name"))
  var cluster = "converted"

  @Option(
    help: ArgumentHelp(
      "A host's own address, if its file does not have it, or if it has no file. Can be repeated.",
      valueName: "name=address"))
  var address: [String] = []

  @Option(
    name: .shortAndLong,
    help: ArgumentHelp("Write the cluster file to this path, which must not exist.", valueName: "path"))
  var output: String?

  func run() throws {
    let addresses = try givenAddresses()
    var hosts: [KeepalivedHost] = []
    for argument in files { hosts.append(try host(argument, after: hosts)) }
    guard Set(hosts.map(\.name)).count == hosts.count else {
      throw ValidationError("two hosts have the same name; give each as NAME=FILE")
    }
    let conversion = KeepalivedConversion(of: hosts, cluster: cluster, addresses: addresses, inspector: Self.inspector)
    // The findings follow with the answer.
    guard conversion.questions.isEmpty else { throw CommandFailure(question(conversion.questions)) }
    for finding in conversion.findings { Terminal.report("\(finding)") }
    guard let configuration = conversion.configuration else { throw CommandFailure("no cluster file was made") }
    try write(conversion.text, mode: configuration.signing == nil ? 0o644 : 0o640)
    if configuration.keyNeed != .none {
      Terminal.report("note: the nodes also need a cluster key (\(KeyLocation.advice))")
    }
  }

  private func question(_ missing: [String]) -> String {
    let words = ["vipctl"] + CommandLine.arguments.dropFirst() + missing.flatMap { ["--address", $0] }
    let others =
      missing.contains { $0.hasPrefix("OTHER_HOST=") } ? " Name each other host, or better add its file." : ""
    return
      "the files lack addresses of the hosts themselves (`ip -brief address` there).\(others) Replace the capitals in:\n"
      + words.map(\.shellWord).joined(separator: " ")
  }

  /// `NAME=FILE`, or only a file. Without a name, the file's `router_id` is used.
  private func host(_ argument: String, after hosts: [KeepalivedHost]) throws -> KeepalivedHost {
    let parts = argument.split(separator: "=", maxSplits: 1).map(String.init)
    let named = parts.count == 2 && !parts[0].contains("/")
    let path = named ? parts[1] : argument
    guard let text = SmallFile.text(path) else { throw CommandFailure("\(path): \(systemError(errno))") }
    let source = KeepalivedSource(file: path, text: text)
    let given = named ? parts[0] : nil
    let file = KeepalivedFile(reading: source, configurationID: given ?? "") { Self.includes($0, of: $1, main: path) }
    // Many files have the router_id of an example.
    let own = file.routerID.flatMap { id in hosts.contains { $0.name == id } ? nil : id }
    return KeepalivedHost(name: given ?? own ?? "node\(hosts.count + 1)", file: file)
  }

  private func givenAddresses() throws -> [String: [IPAddress]] {
    var addresses: [String: [IPAddress]] = [:]
    for text in address {
      let parts = text.split(separator: "=", maxSplits: 1)
      guard parts.count == 2, let address = IPAddress(parts[1].prefix { $0 != "/" }) else {
        throw ValidationError("--address \(text): must be NAME=ADDRESS")
      }
      addresses[String(parts[0]), default: []].append(address)
    }
    return addresses
  }

  private func write(_ text: String, mode: mode_t) throws {
    guard let output else { return Terminal.write(text) }
    let descriptor = open(output, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode)
    defer { close(descriptor) }
    let bytes = Array(text.utf8)
    guard descriptor >= 0, Glibc.write(descriptor, bytes, bytes.count) == bytes.count else {
      throw CommandFailure("\(output): \(systemError(errno))")
    }
  }

  // MARK: Files

  /// A script is either at its path on this host, or a copy is beside the keepalived.conf.
  private static var inspector: ScriptInspector {
    ScriptInspector(hasDefaultUser: Account(named: "keepalived_script") != nil) { command, user, file in
      func locate(_ path: String) -> String {
        let directory = String(file.prefix(upTo: file.lastIndex(of: "/").map(file.index(after:)) ?? file.startIndex))
        let copies = [path.trimmingPrefix("/etc/keepalived/"), path.split(separator: "/").last ?? ""].map {
          directory + $0
        }
        return file.hasPrefix("/etc/keepalived/") ? path : copies.first { access($0, F_OK) == 0 } ?? path
      }
      let validation = ScriptValidation(command, user: user)
      let files = ScriptCommand(command).mentionedPaths
      // Users and permissions are those of another host, unless the scripts are here.
      let isHere =
        files.allSatisfy { access($0, F_OK) == 0 } && validation.texts().count > 1
        && (user.map { Account(named: $0) != nil } ?? true)
      let copy = locate(command[0])
      let lacksInterpreter = SmallFile.head(copy).map { !$0.contains(0) && !$0.starts(with: "#!".utf8) } ?? false
      let problem =
        isHere
        ? validation.problem : lacksInterpreter ? "\(command[0]): its first line is not of the form #!/bin/sh" : nil
      let warnings = [
        problem.map { "vipd would not run it: \($0)" },
        validation.dependenceOnKeepalived(locate: locate).map { "\(files.last ?? command[0]): \($0)" },
      ]
      return ScriptInspector.Result(warnings: warnings.compactMap(\.self), texts: validation.texts(locate: locate))
    }
  }

  /// A relative pattern starts in the directory of the file that includes it. The files are usually copies from other hosts, so
  /// /etc/keepalived means the directory of the main file.
  private static func includes(_ pattern: String, of file: String, main: String) -> [KeepalivedSource] {
    func directory(_ file: String) -> String { file.lastIndex(of: "/").map { String(file[...$0]) } ?? "./" }
    guard pattern.hasPrefix("/") else { return files(matching: directory(file) + pattern) }
    let rest =
      pattern.firstRange(of: "/keepalived/").map { pattern[$0.upperBound...] }
      ?? pattern.split(separator: "/").suffix(2).joined(separator: "/")[...]
    let copies = files(matching: directory(main) + rest)
    return copies.isEmpty && main.contains("/etc/keepalived/") ? files(matching: pattern) : copies
  }

  private static func files(matching path: String) -> [KeepalivedSource] {
    var found = glob_t()
    defer { globfree(&found) }
    guard glob(path, GLOB_BRACE, nil, &found) == 0 else { return [] }
    let names = (0..<Int(found.gl_pathc)).compactMap { found.gl_pathv[$0].map { String(cString: $0) } }
    return names.compactMap { name in
      guard let bytes = SmallFile.head(name, limit: SmallFile.maxTextSize) else { return nil }
      return KeepalivedSource(file: name, text: String(decoding: bytes, as: UTF8.self))
    }
  }
}
