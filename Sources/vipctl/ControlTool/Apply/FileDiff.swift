/// The lines in which two cluster files differ, as a unified diff. Line ends and a byte order mark do not count.
///
/// These lines can hold secrets, so they are only for the admin's terminal.
struct FileDiff {
  /// The number of equal lines around a change.
  private static let context: Int = 3

  private struct Line {
    enum Mark: Character { case equal = " ", removed = "-", added = "+" }

    let mark: Mark
    let text: Substring
    /// How many lines of the old and of the new file precede it.
    let oldOffset, newOffset: Int
  }

  private var lines: [Line] = []

  init(from oldFile: [UInt8], to newFile: [UInt8]) {
    let old: [Substring] = Self.lines(of: oldFile)
    let new: [Substring] = Self.lines(of: newFile)
    var next: (old: Int, new: Int) = (0, 0)
    for match in Self.matches(old, new) + [(old.count, new.count)] {
      lines += (next.old..<match.old).map { Line(mark: .removed, text: old[$0], oldOffset: $0, newOffset: next.new) }
      lines += (next.new..<match.new).map { Line(mark: .added, text: new[$0], oldOffset: match.old, newOffset: $0) }
      guard match.old < old.count else { break }
      lines.append(Line(mark: .equal, text: old[match.old], oldOffset: match.old, newOffset: match.new))
      next = (match.old + 1, match.new + 1)
    }
  }

  func text(oldName: String, newName: String) -> String {
    let body: [String] = hunks.flatMap { range -> [String] in
      let hunk: ArraySlice<Line> = lines[range]
      let old: String = Self.span(after: lines[range.lowerBound].oldOffset, count: hunk.count { $0.mark != .added })
      let new: String = Self.span(after: lines[range.lowerBound].newOffset, count: hunk.count { $0.mark != .removed })
      return ["@@ -\(old) +\(new) @@"] + hunk.map { "\($0.mark.rawValue)\($0.text)" }
    }
    let shown: [String] = body.isEmpty ? ["(only the line ends or the encoding differ)"] : body
    return (["--- \(oldName)", "+++ \(newName)"] + shown).joined(separator: "\n")
  }

  private var hunks: [Range<Int>] {
    var hunks: [Range<Int>] = []
    for index in lines.indices where lines[index].mark != .equal {
      var begin: Int = max(0, index - Self.context)
      if let last = hunks.last, last.upperBound >= begin { begin = hunks.removeLast().lowerBound }
      hunks.append(begin..<min(lines.count, index + Self.context + 1))
    }
    return hunks
  }

  private static func span(after offset: Int, count: Int) -> String { "\(count == 0 ? offset : offset + 1),\(count)" }

  private static func lines(of file: [UInt8]) -> [Substring] {
    let text: Substring = String(decoding: file, as: UTF8.self).trimmingPrefix("\u{feff}")
    let lines: [Substring] = text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline)
    return lines.last == "" ? lines.dropLast() : lines
  }

  /// The places of each line that both files keep.
  ///
  /// The search takes time and memory by the square of the changes. So it does not get the lines that only one file has,
  /// such as all lines after a new indentation.
  private static func matches(_ old: [Substring], _ new: [Substring]) -> [(old: Int, new: Int)] {
    let shared: Set<Substring> = Set(old).intersection(new)
    var ofOld: [Int] = old.indices.filter { shared.contains(old[$0]) }
    var ofNew: [Int] = new.indices.filter { shared.contains(new[$0]) }
    let difference: CollectionDifference<Substring> = ofNew.map { new[$0] }.difference(from: ofOld.map { old[$0] })
    for case .remove(let offset, _, _) in difference.removals.reversed() { ofOld.remove(at: offset) }
    for case .insert(let offset, _, _) in difference.insertions.reversed() { ofNew.remove(at: offset) }
    return zip(ofOld, ofNew).map { (old: $0, new: $1) }
  }
}
