// Messages for error numbers.

import Glibc

/// The C library's message for `errno`, in lower case for the middle of a sentence: `no such file or directory`.
public func systemError(_ code: CInt) -> String {
  var buffer = [CChar](repeating: 0, count: 256)
  guard strerror_r(code, &buffer, buffer.count) == 0 else { return "error \(code)" }
  let text = String(decoding: buffer.prefix { $0 != 0 }.map(UInt8.init(truncatingIfNeeded:)), as: UTF8.self)
  // An abbreviation keeps its capitals, as in `RPC struct is bad`.
  guard let first = text.first, let second = text.dropFirst().first, second.isLowercase else { return text }
  return first.lowercased() + text.dropFirst()
}

/// Whether an `errno` means that descriptors or memory have run out, so that a later attempt may succeed.
public func isShortage(_ code: CInt) -> Bool { [EMFILE, ENFILE, ENOMEM].contains(code) }
