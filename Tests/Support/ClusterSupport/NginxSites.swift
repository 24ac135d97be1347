import Testbed

/// The web servers of the nginx tutorial's reader. www.example.com is the default site on neither port, so only a
/// request with that name reaches it.
enum NginxSites {
  /// A certificate for www.example.com and example.com.
  enum Certificate: String {
    case valid, expired, selfSigned
  }

  static let documentRoot = "/var/www/site"

  /// Debian's welcome page, a second site that sorts first, the reader's site, and certbot's block for port 80. As with
  /// PHP, the reader's site needs both its files and its application, except for /static.
  private static let configuration = """
    daemon off;
    pid /run/nginx.pid;
    events {}
    http {
      access_log off;
      ssl_certificate_key /run/tls/key;
      server { listen 80 default_server; server_name _; root /var/www/html; }
      server { listen 443 ssl; server_name blog.example.com; ssl_certificate /run/tls/blog; return 200 "blog"; }
      server { listen 443 ssl; server_name example.com; ssl_certificate /run/tls/site; return 301 https://www.$host$request_uri; }
      server {
        listen 443 ssl;
        server_name www.example.com;
        ssl_certificate /run/tls/site;
        root \(documentRoot);
        location / { try_files /index.php =404; proxy_pass http://127.0.0.1:3000; }
        location /fallback { proxy_pass http://127.0.0.1:3000; error_page 502 =200 /static; }
        location /static { return 200 "static"; }
      }
      server {
        listen 80;
        server_name www.example.com;
        if ($host = www.example.com) { return 301 https://$host$request_uri; }
        return 404;
      }
    }

    """

  /// Prints an archive of /run/tls.
  private static let makeCertificates = """
    set -e; mkdir /run/tls; cd /run/tls
    for key in key authority-key; do openssl ecparam -name prime256v1 -genkey -noout -out $key; done
    openssl req -x509 -key authority-key -subj /CN=authority -out authority
    issue() {
      openssl req -new -key key -subj /CN=$1 -addext subjectAltName=$2 |
        openssl x509 -req -copy_extensions copy -out $1 -days $3 $4 2>/dev/null
    }
    names=DNS:www.example.com,DNS:example.com issuer='-CA authority -CAkey authority-key'
    issue blog DNS:blog.example.com 1 "$issuer"
    issue valid $names 1 "$issuer"
    issue expired $names 0 "$issuer"
    issue selfSigned $names 1 '-key key'
    cp valid site
    tar -C /run -c tls | base64 -w 0
    """

  /// Writes /run/nginx.conf and the sites, and makes all hosts trust their authority. Each host needs a private /etc.
  static func install(on testbed: Testbed) throws {
    let archive = try testbed.client.shell(makeCertificates)
    for host in testbed.nodes + [testbed.client] {
      try host.perform(
        "echo \(archive) | base64 -d | tar -C /run -x", "cd /etc/ssl/certs",
        "tee -a ca-certificates.crt </run/tls/authority >$(openssl x509 -hash -noout -in /run/tls/authority).0")
    }
    for node in testbed.nodes {
      try node.write(configuration, toRun: "nginx.conf")
      try node.perform(
        "mount -t tmpfs tmpfs /var/www", "mkdir /var/www/html \(documentRoot)",
        "echo 'Welcome to nginx!' >/var/www/html/index.html", "touch \(documentRoot)/index.php")
    }
  }

  /// Replaces the site's certificate, and reloads nginx.
  static func use(_ certificate: Certificate, on node: TestbedNode) throws {
    try node.perform("cp /run/tls/\(certificate.rawValue) /run/tls/site", "kill -HUP $(cat /run/nginx.pid)")
  }
}
