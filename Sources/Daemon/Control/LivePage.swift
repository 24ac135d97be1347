/// Serves LivePage.html, which is embedded in the program.
enum LivePage {
  /// The page's text, split at the placeholders for the nonce.
  private static let pieces = String(decoding: PackageResources.LivePage_html, as: UTF8.self).split(separator: "NONCE")

  /// The page with a Content-Security-Policy that allows only the page's own script and style, and only this node's
  /// API.
  static var response: ControlResponse {
    // The nonce is new for each response, so that text from the network cannot know it.
    let nonce =
      String(UInt64.random(in: .min ... .max), radix: 36) + String(UInt64.random(in: .min ... .max), radix: 36)
    let policy = [
      "default-src 'none'", "script-src 'nonce-\(nonce)'", "style-src 'nonce-\(nonce)'", "connect-src 'self'",
      "img-src data:", "base-uri 'none'", "form-action 'none'", "frame-ancestors 'none'",
      "require-trusted-types-for 'script'",
    ]
    return ControlResponse(
      status: .ok, contentType: "text/html; charset=utf-8", body: Array(pieces.joined(separator: nonce).utf8),
      headers: [("Content-Security-Policy", policy.joined(separator: "; ")), ("Referrer-Policy", "no-referrer")])
  }
}
