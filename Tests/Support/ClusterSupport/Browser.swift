import FoundationEssentials
import Testbed

/// Chromium on a host of the test bed, controlled with WebDriver (https://www.w3.org/TR/webdriver2/).
struct Browser: Sendable {
  private static let port = 9515
  /// Ubuntu has browsers only as snaps, which do not run in network namespaces.
  static let isUnavailable =
    (try? String(contentsOfFile: "/etc/os-release", encoding: .utf8))?.contains("\nID=ubuntu\n") ?? false
  private let node: TestbedNode
  private var session = ""

  /// A tablet's size: two nodes beside each other.
  init(on node: TestbedNode) async throws {
    self.node = node
    let driver = try node.spawn(
      "chromedriver", ["--port=\(Self.port)"], environment: ["TMPDIR": "/run", "HOME": "/run"])
    try await eventually("chromedriver listens: \(driver.log)") { try node.listens(on: UInt16(Self.port)) }
    struct Session: Decodable { var sessionId: String }
    let options = """
      {"args": ["--headless=new", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--hide-scrollbars", \
      "--window-size=820,1300"]}
      """
    let created: Session = try command(
      "POST", "",
      """
      {"capabilities": {"alwaysMatch": {"goog:loggingPrefs": {"browser": "ALL"}, "goog:chromeOptions": \(options)}}}
      """)
    session = "/" + created.sessionId
  }

  func open(_ address: String) throws {
    let _: String? = try command("POST", "/url", #"{"url": "\#(address)"}"#)
  }

  /// The result of a script: `return document.title`.
  func run(_ script: String) throws -> String {
    try command("POST", "/execute/sync", #"{"script": "\#(script)", "args": []}"#)
  }

  /// The text that a person sees, without empty lines.
  func text() throws -> String {
    try run("return document.body.innerText").split(separator: "\n").joined(separator: "\n")
  }

  /// Presses keys one after another.
  func press(_ keys: String...) throws {
    let actions = keys.flatMap {
      [#"{"type": "keyDown", "value": "\#($0)"}"#, #"{"type": "keyUp", "value": "\#($0)"}"#]
    }
    let _: String? = try command(
      "POST", "/actions", #"{"actions": [{"type": "key", "id": "k", "actions": [\#(actions.joined(separator: ","))]}]}"#
    )
  }

  /// A small window and dark mode.
  func imitatePhone() throws {
    try emulate("setDeviceMetricsOverride", #"{"width": 390, "height": 844, "deviceScaleFactor": 2, "mobile": true}"#)
    try emulate("setEmulatedMedia", #"{"features": [{"name": "prefers-color-scheme", "value": "dark"}]}"#)
  }

  func resize(width: Int, height: Int) throws {
    try emulate(
      "setDeviceMetricsOverride",
      #"{"width": \#(width), "height": \#(height), "deviceScaleFactor": 1, "mobile": false}"#)
  }

  /// Makes the window exactly as high as the page, so that a screenshot cuts nothing off.
  func fitPage(width: Int) throws {
    try resize(width: width, height: 1)
    let height = try run("return String(document.documentElement.scrollHeight)")
    try resize(width: width, height: Int(height) ?? 1)
  }

  private func emulate(_ name: String, _ parameters: String) throws {
    struct Nothing: Decodable {}
    let _: Nothing = try command(
      "POST", "/goog/cdp/execute", #"{"cmd": "Emulation.\#(name)", "params": \#(parameters)}"#)
  }

  /// Errors and warnings of the page's scripts and of its security policy.
  func complaints() throws -> [String] {
    struct Entry: Decodable { var message: String }
    let entries: [Entry] = try command("POST", "/se/log", #"{"type": "browser"}"#)
    return entries.map(\.message)
  }

  /// A picture of the window, as PNG.
  func screenshot() throws -> Data {
    let text: String = try command("GET", "/screenshot")
    guard let data = Data(base64Encoded: text) else {
      throw TestbedError("the browser's screenshot", cause: "not Base64")
    }
    return data
  }

  private func command<Value: Decodable>(_ method: String, _ path: String, _ body: String = "") throws -> Value {
    let result = try node.run(
      "curl", ["-sS", "-X", method, "-d", "@-", "http://127.0.0.1:\(Self.port)/session\(session)\(path)"], input: body)
    do {
      return try JSONDecoder().decode(Answer<Value>.self, from: Data(result.output.utf8)).value
    } catch {
      throw TestbedError("the browser's answer to \(method) \(path)", cause: result.output)
    }
  }

  private struct Answer<Value: Decodable>: Decodable { var value: Value }
}
