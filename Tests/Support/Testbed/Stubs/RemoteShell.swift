// A stand-in for ssh and sshd among the hosts of a test bed.

extension TestbedNode {
  /// Serves commands on port 22, and installs the client as /run/remote-shell/ssh. The client knows no host names,
  /// unless /run/remote-shell/NAME has an address. Standard error arrives on standard output.
  public func startRemoteShell() async throws {
    let client = #"""
      #!/usr/bin/perl
      use IO::Socket::INET;
      my ($host, $command) = @ARGV[-2, -1];
      if (open my $alias, '<', "/run/remote-shell/$host") { $host = <$alias> }
      my $server = $host =~ /^[0-9.]+$/ && IO::Socket::INET->new(PeerAddr => "$host:22", Timeout => 10);
      unless ($server) { print STDERR "cannot connect to $host\n"; exit 255 }
      setsockopt $server, 6, 1, 1;
      print $server pack('Z256', $command);
      my $sender = fork;
      $SIG{TERM} = sub { kill 'KILL', $sender if $sender; exit 255 };
      my ($from, $to) = $sender ? ($server, *STDOUT) : (*STDIN, $server);
      unless ($sender) { close STDOUT; close STDERR }
      $to->autoflush(1);
      while (sysread $from, my $bytes, 65536) { print $to $bytes }
      if ($sender) { kill 'KILL', $sender } else { shutdown $server, 1 }
      """#
    let server = #"""
      use IO::Socket::INET;
      use Socket qw(MSG_WAITALL);
      $SIG{CHLD} = 'IGNORE';
      my $listener = IO::Socket::INET->new(LocalPort => 22, Listen => 16) or die $!;
      print STDERR "listening\n";
      while (my $client = $listener->accept) {
        next if fork;
        $SIG{CHLD} = 'DEFAULT';
        setsockopt $client, 6, 1, 1;
        recv $client, my $command, 256, MSG_WAITALL;
        open STDIN, '<&', $client; open STDOUT, '>&', $client; open STDERR, '>&', $client;
        exec 'sh', '-c', 'exec ' . unpack('Z*', $command);
      }
      """#
    try write(client, toRun: "remote-shell/ssh")
    try perform("chmod 755 /run/remote-shell/ssh")
    let path = "/run/bin:\(try Programs.directory()):/usr/sbin:/usr/bin:/sbin:/bin"
    let process = try spawn("perl", ["-e", server], environment: ["PATH": path])
    try await eventually("\(name) serves commands") { process.log.contains("listening") }
  }
}
