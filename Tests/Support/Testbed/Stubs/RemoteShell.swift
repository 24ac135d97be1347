// A stand-in for ssh and sshd among the hosts of a test bed.

extension TestbedNode {
  /// Serves commands on port 22, and installs the client as /run/remote-shell/ssh. The client knows no host names,
  /// unless /run/remote-shell/NAME has an address.
  public func startRemoteShell() async throws {
    let client = #"""
      #!/usr/bin/perl
      use IO::Socket::INET;
      my ($host, $command) = @ARGV[-2, -1];
      undef $/;
      if (open my $alias, '<', "/run/remote-shell/$host") { $host = <$alias> }
      my $server = $host =~ /^[0-9.]+$/ && IO::Socket::INET->new(PeerAddr => "$host:22", Timeout => 10);
      unless ($server) { print STDERR "cannot connect to $host\n"; exit 255 }
      print $server pack('N/a N/a', $command, scalar <STDIN>);
      shutdown $server, 1;
      my ($code, $output, $errors) = unpack('N N/a N/a', <$server> || pack('N', 255));
      print $output;
      print STDERR $errors;
      exit $code;
      """#
    let server = #"""
      use IO::Socket::INET;
      undef $/;
      $SIG{CHLD} = 'IGNORE';
      my $listener = IO::Socket::INET->new(LocalPort => 22, Listen => 16) or die $!;
      print STDERR "listening\n";
      while (my $client = $listener->accept) {
        next if fork;
        $SIG{CHLD} = 'DEFAULT';
        my ($command, $input) = unpack('N/a N/a', <$client>);
        open STDIN, '+>', undef; syswrite STDIN, $input; sysseek STDIN, 0, 0;
        open my $output, '+>', undef; open STDOUT, '>&', $output;
        open my $errors, '+>', undef; open STDERR, '>&', $errors;
        system 'sh', '-c', $command;
        seek $_, 0, 0 for $output, $errors;
        print $client pack('N N/a N/a', $? >> 8, scalar <$output>, scalar <$errors>);
        exit;
      }
      """#
    try write(client, toRun: "remote-shell/ssh")
    try perform("chmod 755 /run/remote-shell/ssh")
    let path = "/run/bin:\(try Programs.directory()):/usr/sbin:/usr/bin:/sbin:/bin"
    let process = try spawn("perl", ["-e", server], environment: ["PATH": path])
    try await eventually("\(name) serves commands") { process.log.contains("listening") }
  }
}
