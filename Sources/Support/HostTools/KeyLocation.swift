import Glibc
import TextOutput

/// Where the cluster key is on a host, and how an admin gets one there. vipd and vipctl must agree on that.
public enum KeyLocation {
  public static let standardPath = "/etc/vipd/key"

  /// The paths at which the key may be: the credential or Docker secret `vipd-key`, and then the standard path. The
  /// first one that exists counts.
  public static var paths: [String] {
    guard let directory = Terminal.variable("CREDENTIALS_DIRECTORY") else { return [standardPath] }
    return ["\(directory)/vipd-key", standardPath]
  }

  /// The path that counts; nil if there is no key. A dangling symbolic link is a mistake, and so counts too.
  public static var existingPath: String? {
    var link = stat()
    return paths.first { lstat($0, &link) == 0 }
  }

  /// Whether this program runs in vipd's image, which sets CREDENTIALS_DIRECTORY to the directory of Docker's secrets.
  public static var isInImage: Bool { Terminal.variable("CREDENTIALS_DIRECTORY") == "/run/secrets" }

  /// What to do if there is no key.
  public static var advice: String {
    isInImage
      ? "run `openssl rand -hex 32 | docker secret create vipd-key -`, and give vipd's service that secret"
      : "run `vipctl keygen` on one node, and then `vipctl apply`, which copies it to the others"
  }

  /// The command that lets vipd read a key file, and no other user.
  public static func repair(_ path: String) -> String {
    "`chown vipd \(path.shellWord) && chmod 600 \(path.shellWord)`"
  }
}
