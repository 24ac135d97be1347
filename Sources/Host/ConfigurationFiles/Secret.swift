import Configuration
import HostTools
import Peers
import VRRP

/// Parses the files with keys and passwords. vipd loads them with this, and vipctl predicts whether vipd would start.
public enum Secret {
  /// Why vipd cannot use a file's content.
  public struct Flaw: Error {
    public let text: String
    /// What to do if the cause is this host, so that another copy of the file would not help.
    public var adviceForHost: String?
  }

  public static func clusterKeys(in bytes: [UInt8]) throws(Flaw) -> ClusterKeys {
    guard ClusterKeys.areSupported else {
      throw Flaw(
        text: "this host's OpenSSL lacks AES-SIV, as in FIPS mode", adviceForHost: "remove the key to use plain VRRP")
    }
    if let flaw = SavedValue(bytes).flaw { throw Flaw(text: flaw) }
    do throws(ClusterKeys.InvalidText) {
      return try ClusterKeys(text: SavedValue(bytes).text)
    } catch {
      throw Flaw(text: error.description)
    }
  }

  public static func signingKey(in bytes: [UInt8]) throws(Flaw) -> [UInt8] {
    let key = SavedValue(bytes).bytes
    guard Signing.Key(id: 1, text: key) != nil else { throw Flaw(text: SigningEntry.keyRule) }
    return key
  }

  public static func password(in bytes: [UInt8]) throws(Flaw) -> SimplePassword {
    if let flaw = SavedValue(bytes).flaw { throw Flaw(text: flaw) }
    guard let password = SimplePassword(SavedValue(bytes).firstLine) else {
      throw Flaw(text: "its first line must have 1 to 8 bytes; VRRPv2 carries 8")
    }
    return password
  }
}
