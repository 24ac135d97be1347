import FoundationEssentials
import Glibc

/// `draw SCENARIO FROM TO`: draws a part of a scenario's transcript and writes it to standard output. Times are in
/// seconds.
@main struct Draw {
  static func main() {
    let words = CommandLine.arguments.dropFirst().map { $0 }
    guard words.count == 3, let begin = Double(words[1]), let end = Double(words[2]), begin < end,
      let text = try? String(contentsOfFile: words[0], encoding: .utf8), let divider = text.firstRange(of: "\n----\n")
    else {
      let usage =
        "usage: draw SCENARIO FROM TO, for example: draw Tests/Simulation/Scenarios/killed.txt 9 14\n"
      _ = usage.withCString { write(STDERR_FILENO, $0, strlen($0)) }
      exit(2)
    }
    // The scenario's first sentence.
    let comment = text.split(separator: "\n").prefix { $0.hasPrefix("#") }.map { $0.drop { $0 == "#" || $0 == " " } }
    let title =
      comment.joined(separator: " ").split(separator: ". ").first?.split(separator: ": ").first.map(String.init) ?? ""
    let transcript = RecordedTranscript(text[divider.upperBound...])
    print(TranscriptPicture(transcript, title: title, window: begin...end).drawing, terminator: "")
  }
}
