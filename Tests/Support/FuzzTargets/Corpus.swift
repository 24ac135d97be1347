// Inputs that reach code which the seeds do not. Corpus/TARGET.txt has one per line, in hexadecimal. `Tests/Tools/fuzz/run TARGET
// --keep` writes them.

import Glibc

extension FuzzTarget {
  public static var corpus: [[UInt8]] { seeds + keptInputs }

  private static var keptInputs: [[UInt8]] {
    let folder = #filePath.split(separator: "/").dropLast().map { "/\($0)" }.joined()
    let path = "\(folder)/Corpus/\(name).txt"
    guard let file = fopen(path, "r") else { fatalError("\(path): \(String(cString: strerror(errno)))") }
    defer { fclose(file) }
    var inputs: [[UInt8]] = []
    var line: UnsafeMutablePointer<CChar>?
    var capacity = 0
    defer { free(line) }
    while getline(&line, &capacity, file) > 0 {
      guard let line else { break }
      let digits = String(cString: line).compactMap(\.hexDigitValue)
      inputs.append(stride(from: 0, to: digits.count - 1, by: 2).map { UInt8(digits[$0] << 4 | digits[$0 + 1]) })
    }
    return inputs
  }
}
