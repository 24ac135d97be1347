import FoundationEssentials
import HTTPClient

/// Reads Docker's JSON into Swift's names, so that no type needs its own coding keys.
public enum DockerJSON {
  /// `NodeID` becomes `nodeID`, and `ID` becomes `id`. The keys of dictionaries, such as labels, stay as they are.
  public static func decode<Value: Decodable>(_ type: Value.Type, from bytes: some Sequence<UInt8>)
    throws(ConnectionFailure) -> Value
  {
    let decoder = JSONDecoder()
    decoder.keyDecodingStrategy = .custom { path in propertyName(for: path.last?.stringValue ?? "").codingKey }
    do {
      return try decoder.decode(type, from: Data(bytes))
    } catch {
      throw ConnectionFailure(reason: "unexpected response from Docker")
    }
  }

  private static func propertyName(for key: String) -> String {
    let capitals = key.prefix(while: \.isUppercase)
    return capitals.lowercased() + key.dropFirst(capitals.count)
  }
}
