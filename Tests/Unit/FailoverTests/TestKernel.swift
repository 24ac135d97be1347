import Failover
import NetworkTypes

/// A kernel for the reconciler, which writes down each call.
struct TestKernel: AddressKernel {
  private(set) var interfaces: [NetworkInterface]
  var now: Instant
  /// `install 10.0.0.39/24 for 2`
  var calls: [String] = []
  /// What the rules for connections would take for held.
  var held: Set<AddressPlacement> = []
  var failure: HostNetworkFailure?

  init(_ interfaces: [NetworkInterface], at now: Instant) { (self.interfaces, self.now) = (interfaces, now) }

  mutating func prepare(removing: [AddressPlacement], installing: [AddressPlacement]) {
    held = held.subtracting(removing).union(installing)
  }

  mutating func install(_ places: [AddressPlacement], lease: Duration?) -> Results {
    change("install", places, lease) { addresses, place in
      addresses.append(HeldAddress(address: place.address, isOurs: true, isSecondary: true, isLeased: lease != nil))
    }
  }

  mutating func renew(_ places: [AddressPlacement], lease: Duration?) -> Results {
    change("renew", places, lease) { _, _ in }
  }

  mutating func remove(_ places: [AddressPlacement]) -> Results {
    change("remove", places, nil) { addresses, place in addresses.removeAll { $0.address == place.address } }
  }

  mutating func changeRoutes(removing: [Route], installing: [Route], lease: Duration?) -> [HostNetworkFailure] {
    calls.append("routes −\(removing.count) +\(installing.count)")
    guard let failure else { return [] }
    return removing.map { _ in failure }
  }

  mutating func announce(_ address: IPAddress, at hardwareAddress: MACAddress, on interface: NetworkInterface) {
    calls.append("announce \(address) at \(hardwareAddress)")
  }

  private mutating func change(
    _ verb: String, _ places: [AddressPlacement], _ lease: Duration?,
    _ edit: (inout [HeldAddress], AddressPlacement) -> Void
  ) -> Results {
    calls.append(
      "\(verb) \(places.map(\.address.description).joined(separator: " "))"
        + (lease.map { " for \($0.components.seconds)" } ?? ""))
    if let failure { return places.map { _ in .failure(failure) } }
    for place in places { edit(&interfaces[place.interfaceIndex - 1].addresses, place) }
    return places.map { _ in .success(()) }
  }
}
