// Drops forged reports in the kernel, so that they neither cost vipd anything nor fill the queue of its socket. Other nodes' reports
// start with a number that only they know.

import CLinux
import Glibc

/// Lets a UDP socket receive only datagrams that start with one of these numbers. If the kernel refuses, it receives all.
package func filterDatagrams(of socket: CInt, startingWith marks: [UInt32]) {
  // After the UDP header. RFC 768
  _ = FilterProgram(marks: marks, at: [8]).attach(to: socket)
}

extension FilterProgram {
  /// Passes packets that have one of these numbers at one of these offsets.
  init(marks: [UInt32], at offsets: [UInt32]) {
    self.init(instructions: [])
    for offset in offsets {
      append(BPF_LD | BPF_W | BPF_ABS, offset)
      for mark in marks {
        append(BPF_JMP | BPF_JEQ | BPF_K, mark, ifFalse: 1)
        append(.pass)
      }
    }
    append(.drop)
  }
}
