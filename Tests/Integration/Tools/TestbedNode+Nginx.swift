import Testbed

extension TestbedNode {
  /// Writes a self-signed /run/certificate for example.org, and its /run/private-key.
  func makeCertificate() throws {
    try perform(
      "openssl req -x509 -newkey ed25519 -nodes -subj /CN=example.org -keyout /run/private-key -out /run/certificate")
  }

  /// Starts an nginx that answers with the node's name on port 80.
  ///
  /// - Parameter directives: more for its `server` block.
  @discardableResult
  func startNginx(adding directives: String = "") throws -> NodeProcess {
    // All files that nginx writes are in the node's own /run, because the nodes share the rest of this machine's file system.
    let configuration = """
      user root;
      worker_processes 1;
      pid /run/nginx/pid;
      events {}
      http {
        access_log off;
        client_body_temp_path /run/nginx/body;
        proxy_temp_path /run/nginx/proxy;
        fastcgi_temp_path /run/nginx/fastcgi;
        uwsgi_temp_path /run/nginx/uwsgi;
        scgi_temp_path /run/nginx/scgi;
        server {
          listen 80;
          listen [::]:80;
          \(directives)
          location / { return 200 "\(name)\\n"; }
        }
      }

      """
    let path = try write(configuration, toRun: "nginx/nginx.conf")
    return try spawn("nginx", ["-e", "stderr", "-c", path, "-g", "daemon off;"])
  }
}
