import NetworkTypes
import Testing

@testable import LinuxNetwork

/// The kernel's tables of sockets and of IPVS, as a little-endian host prints them.
@Suite struct ConnectionTableTests {
  private static let expected = [
    ClientConnection(from: (ip("10.0.10.250"), 50_000), to: (ip("10.0.10.39"), 80)),
    ClientConnection(from: (ip("fd10::250"), 50_000), to: (ip("fd10::39"), 80)),
  ]

  @Test("Only established connections are read from the socket tables, in both families")
  func sockets() {
    let text = """
        sl  local_address rem_address   st tx_queue rx_queue
         0: 00000000:0050 00000000:0000 0A 00000000:00000000
         1: 270A000A:0050 FA0A000A:C350 01 00000000:00000000
         2: 000010FD000000000000000039000000:0050 000010FD000000000000000050020000:C350 01 00000000:00000000
         3: 0000000000000000FFFF0000270A000A:0050 0000000000000000FFFF0000FA0A000A:C350 01 00000000:00000000
         4: 270A000A:0050 FA0A000A:C351 06 00000000:00000000
      """
    #expect(UnkeptConnections.connections(inSocketTable: text) == Self.expected + [Self.expected[0]])
  }

  @Test("Only established connections are read from the IPVS table")
  func balancer() {
    let (client, server) = ("fd10:0000:0000:0000:0000:0000:0000:0250", "fd10:0000:0000:0000:0000:0000:0000:0039")
    let text = """
      Pro FromIP   FPrt ToIP     TPrt DestIP   DPrt State       Expires PEName PEData
      TCP 0A000AFA C350 0A000A27 0050 0A000A20 0050 ESTABLISHED     899
      TCP 0A000AFA C351 0A000A27 0050 0A000A20 0050 FIN_WAIT        110
      TCP \(client) C350 \(server) 0050 \(server) 0050 ESTABLISHED     899
      """
    #expect(UnkeptConnections.connections(inIPVSTable: text) == Self.expected)
  }
}
