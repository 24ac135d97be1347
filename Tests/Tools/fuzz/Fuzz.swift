import FuzzTargets
import Glibc

#if FUZZING
  /// libFuzzer's entry point for programs with their own `main`.
  @_silgen_name("LLVMFuzzerRunDriver")
  private func runDriver(
    _ count: UnsafeMutablePointer<CInt>,
    _ arguments: UnsafeMutablePointer<UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>>,
    _ callback: @convention(c) (UnsafePointer<UInt8>?, Int) -> CInt
  ) -> CInt
#endif

/// Global, because libFuzzer's callback takes no context.
private nonisolated(unsafe) var chosen: any FuzzTarget.Type = allFuzzTargets[0]

/// Runs a fuzz target with generated inputs. libFuzzer keeps the inputs that reach new code and continues from them.
/// `Tests/Tools/fuzz/run` builds and starts this program.
///
///     fuzz TARGET [libFuzzer's options and corpus folders]
///     fuzz TARGET --seeds FOLDER
///
/// The process aborts if an input violates what the target requires, if the parser traps, or if the address sanitizer
/// finds an error. Add a regular test for each finding.
@main
struct Fuzz {
  static func main() {
    // To merge corpora, libFuzzer starts this program again with only its own options.
    if let name = getenv(Self.variable), let target = target(named: String(cString: name)) {
      chosen = target
      exit(run(CommandLine.arguments[...]))
    }
    guard CommandLine.arguments.count > 1, let target = target(named: CommandLine.arguments[1]) else {
      fail(
        "usage: fuzz \(allFuzzTargets.map { $0.name }.joined(separator: "|")) [--seeds FOLDER | libFuzzer's arguments]")
    }
    if CommandLine.arguments.count == 4, CommandLine.arguments[2] == "--seeds" {
      return write(target, to: CommandLine.arguments[3])
    }
    chosen = target
    setenv(Self.variable, target.name, 1)
    exit(run(CommandLine.arguments[..<1] + CommandLine.arguments[2...]))
  }

  private static let variable = "VIPD_FUZZ_TARGET"

  private static func target(named name: String) -> (any FuzzTarget.Type)? {
    allFuzzTargets.first { $0.name == name }
  }

  private static func run(_ words: ArraySlice<String>) -> CInt {
    #if FUZZING
      // libFuzzer keeps the pointers until the process ends.
      let arguments = UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>.allocate(capacity: words.count + 1)
      for (index, word) in words.enumerated() { arguments[index] = strdup(word) }
      arguments[words.count] = nil
      var count = CInt(words.count)
      var pointer = arguments
      return runDriver(&count, &pointer) { data, size in
        Fuzz.check(Array(UnsafeBufferPointer(start: data, count: size)))
        return 0
      }
    #else
      fail("this build has no libFuzzer (use Tests/Tools/fuzz/run)")
    #endif
  }

  private static func check(_ input: [UInt8]) {
    do {
      try chosen.check(input)
    } catch {
      report("violated: \(error)")
      abort()
    }
  }

  /// Writes each seed and kept input to a file. The target's words become a dictionary in AFL's format, which libFuzzer reads.
  private static func write(_ target: any FuzzTarget.Type, to folder: String) {
    for (index, input) in target.corpus.enumerated() { write(input, to: "\(folder)/seed-\(index)") }
    guard !target.words.isEmpty else { return }
    let lines = target.words.map { word in
      let text = word.utf8.map { byte -> String in
        let isPlain = (0x20..<0x7f).contains(byte) && byte != UInt8(ascii: "\"") && byte != UInt8(ascii: "\\")
        return isPlain ? String(Unicode.Scalar(byte)) : "\\x" + String(256 + Int(byte), radix: 16).dropFirst()
      }
      return "\"\(text.joined())\"\n"
    }
    write(Array(lines.joined().utf8), to: "\(folder).dictionary")
  }

  private static func write(_ bytes: [UInt8], to path: String) {
    guard let file = fopen(path, "w") else { fail("\(path): \(String(cString: strerror(errno)))") }
    fwrite(bytes, 1, bytes.count, file)
    fclose(file)
  }

  private static func fail(_ message: String) -> Never {
    report(message)
    exit(2)
  }

  private static func report(_ message: String) {
    let bytes = Array("\(message)\n".utf8)
    _ = Glibc.write(STDERR_FILENO, bytes, bytes.count)
  }
}
