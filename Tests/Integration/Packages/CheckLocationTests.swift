import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// The `location` of "Check past a login" in guides/HealthChecks.md, as it is printed there, with Debian's nginx and PHP.
@Suite("The guide's location for nginx", .secondTier, .runsClusters)
struct CheckLocationTests {
  enum Application: CaseIterable {
    case proxied, php

    /// A pattern for systemctl.
    var unit: String { self == .php ? "php*-fpm.service" : "app.service" }
  }

  private static let page: String = "HealthChecks.md"

  @Test("The check reaches the application past all guards, and outsiders do not", arguments: Application.allCases)
  func location(for application: Application) async throws {
    try await Testbed.with(.lan(nodes: 1)) { testbed in
      let host = try await BootedHost.boot(on: testbed["n1"])
      try host.must("sh", "-c", "dpkg --install /packages/*.deb")
      try await startSite(with: application, on: host)

      #expect(try initialize(path: "/", on: host).contains("Check past a login"))
      #expect(try host.run("vipctl", "doctor", "--listen", "0", "--json").output.contains("Check past a login"))
      try host.must("sh", "-c", "rm /etc/vipd/vipd.yaml; : >/var/log/nginx/access.log")
      #expect(try !initialize(path: "/vipd-check", on: host).contains("login"))
      let tracker = try DocumentationPage.block(of: Self.page, with: "127.0.0.1/vipd-check")
      #expect(try host.must("cat", "/etc/vipd/vipd.yaml").contains(tracker.replacing("https:", with: "http:")))

      try host.must("systemctl", "start", "vipd")
      try await eventually(within: .seconds(60), "three checks pass, although the limit is one request a minute") {
        try host.status().trackers.contains { $0.up && ($0.checks ?? 0) >= 3 }
      }
      #expect(try !host.run("vipctl", "doctor", "--listen", "0", "--json").output.contains("login"))
      #expect(try host.must("cat", "/var/log/nginx/access.log") == "")

      let curl = ["--silent", "--path-as-is", "--header", "Host: www.example.com", "--write-out", " %{http_code}"]
      for login in [[], ["--user", "a:b"]] {
        let response = try testbed.client.run("curl", curl + login + ["http://10.0.10.31/vipd-check"])
        #expect(response.output.hasSuffix(" 403"), "\(response)")
      }
      let tunneled = ["--header", "X-Forwarded-For: 192.0.2.1", "http://127.0.0.1/vipd-check"]
      #expect(try host.run("curl", curl + tunneled).output.hasSuffix(" 403"))
      #expect(try host.run("curl", curl + ["http://[::1]/admin/../vipd-check?secret"]).output == "/ 200")

      try host.must("systemctl", "stop", application.unit)
      try await eventually(within: .seconds(60), "the check fails without the application") {
        try host.run("vipctl", "status").output.contains("www.example.com fails: HTTP status 502")
      }
    }
  }

  private func initialize(path: String, on host: BootedHost) throws -> String {
    try host.must(
      "vipctl", "init", "10.0.10.39/24", "--nodes", "n1=10.0.10.31", "--check", "http://www.example.com" + path)
  }

  /// Starts nginx with every guard that the guide names. The application responds with the URI and query that it gets.
  private func startSite(with application: Application, on host: BootedHost) async throws {
    var location = try DocumentationPage.block(of: Self.page, with: "location = /vipd-check")
    if application == .php {
      let lines = try DocumentationPage.block(of: Self.page, with: "fastcgi_cache off")
      location = location.split(separator: "\n").dropLast(4).joined(separator: "\n") + "\n\(lines)}\n"
    }
    let site = """
      limit_req_zone $binary_remote_addr zone=slow:1m rate=1r/m;
      proxy_cache_path /run/proxied keys_zone=proxied:1m;
      fastcgi_cache_path /run/fastcgi keys_zone=fastcgi:1m;
      server {
        listen 80;
        listen [::]:80;
        server_name www.example.com;
        root /srv;
        satisfy any;
        allow 10.0.10.0/24;
        deny all;
        auth_basic site;
        auth_basic_user_file /srv/users;
        proxy_cache proxied;
        proxy_cache_valid 200 10m;
        fastcgi_cache fastcgi;
        fastcgi_cache_key $request_uri;
        fastcgi_cache_valid 200 10m;
        limit_req zone=slow;
        location / { limit_req_dry_run on; }
        \(location)
      }
      """
    try host.write(site, to: "/etc/nginx/sites-enabled/site")
    try host.write("a:{PLAIN}b\n", to: "/srv/users")
    try host.write("<?php echo $_SERVER['REQUEST_URI'], $_SERVER['QUERY_STRING'];", to: "/srv/index.php")
    try host.write(
      "[Service]\nExecStart=/usr/bin/php -S 127.0.0.1:3000 /srv/index.php\n", to: "/etc/systemd/system/app.service")
    try host.must("sh", "-c", "cd /lib/systemd/system && systemctl start nginx \(application.unit)")
    try await eventually(within: .seconds(60), "the application responds") {
      let request = ["--fail", "--header", "Host: www.example.com", "http://127.0.0.1/vipd-check"]
      return try host.run("curl", request).status.isSuccess
    }
  }
}
