# Resets the connections that were opened from here, for the `resetFaults` of src/base/ports/conditions.ts, and counts the resets.
#
# A kernel accepts a reset only with the exact sequence number, so a packet of the server is turned into one. Where none is due, a SYN on the open
# connection makes the server send an acknowledgement (RFC 5961).
package Agent::Resets;

use strict;
use warnings;
use Socket qw(AF_INET IPPROTO_TCP SOCK_RAW inet_aton pack_sockaddr_in);
use Time::HiRes qw(time);
use Agent::Files qw(read_file);
use Agent::Packet qw(TCP_FIN TCP_RST TCP_SYN bare_segment parse_tcp to_closing truncate_payload);

# The same as `handshakeResponseCount` and `idleMs` in conditions.ts.
use constant { HANDSHAKE_RESPONSES => 3, IDLE_S => 0.1 };
use constant FAULTS => qw(drop-responses cut-responses reset-handshakes reset-idle);

my (%ratios_by_address, %counts_by_address, %total_by_address);
# These are keyed by connection. `%doomed` has those whose next packet becomes a reset, each with the fault, and the sequence number if it differs.
my (%response_count, %is_active, %doomed);
my %is_listening;
my ($ports_read_at, $swept_at) = (0, 0);

# Replaces all rules. Each server address maps to its ratios, by fault. Dies if there are resets, but no raw socket can be opened.
sub set_ratios {
  %ratios_by_address = @_;
  (%response_count, %is_active, %doomed) = ();
  $swept_at = time;
  _raw_socket() if grep { uses($_) } FAULTS;
  return;
}

sub uses {
  my ($fault) = @_;
  return scalar grep { $_->{$fault} > 0 } values %ratios_by_address;
}

sub counters {
  my ($address) = @_;
  return map { $counts_by_address{$address}{$_} // 0 } FAULTS;
}

# Returns what to deliver in place of a packet, or nothing to deliver it unchanged.
sub replacement {
  my ($packet) = @_;
  my $tcp    = parse_tcp($packet) or return;
  my $ratios = $ratios_by_address{ $tcp->{server} } or return;
  my $key    = _key($tcp);
  $is_active{$key} = 1 if $ratios->{'reset-idle'} > 0;
  if ($tcp->{flags} & (TCP_SYN | TCP_RST)) {
    delete $doomed{$key};
    $response_count{$key} = 0 if $ratios->{'reset-handshakes'} > 0;
    return;
  }
  if (my $doom = delete $doomed{$key}) {
    return _reset($packet, $tcp, @{$doom}{qw(fault sequence)});
  }
  return if $tcp->{payload_bytes} == 0;
  my $is_handshake = !exists $response_count{$key} || $response_count{$key}++ < HANDSHAKE_RESPONSES;
  my $is_chosen    = sub { rand() < $ratios->{ $_[0] } && _is_client($tcp) };
  for my $fault ('drop-responses', $is_handshake ? 'reset-handshakes' : ()) {
    return _reset($packet, $tcp, $fault) if $is_chosen->($fault);
  }
  return if $tcp->{copied_bytes} < 2 || !$is_chosen->('cut-responses');
  my $kept_bytes = 1 + int rand $tcp->{copied_bytes} - 1;
  _doom($tcp, fault => 'cut-responses', sequence => ($tcp->{sequence} + $kept_bytes) % 2**32);
  return truncate_payload($packet, $kept_bytes);
}

# The time at which `sweep` has work, or nothing. Every request is acknowledged, so a server's packets show the activity of both ends.
sub sweep_time {
  return uses('reset-idle') ? $swept_at + IDLE_S : ();
}

sub sweep {
  my ($due) = sweep_time();
  return if !defined $due || time < $due;
  for my $connection (established_connections(_socket_tables())) {
    my $ratios = $ratios_by_address{ $connection->{server} } or next;
    next if $is_active{ _key($connection) } || rand() >= $ratios->{'reset-idle'} || !_is_client($connection);
    _doom($connection, fault => 'reset-idle');
  }
  %is_active = ();
  $swept_at  = time;
  return;
}

# Parses the lines of /proc/net/tcp and tcp6 with the state 01 (TCP_ESTABLISHED), an IPv4 peer, and no unacknowledged data.
sub established_connections {
  my ($tables) = @_;
  my $endpoint = qr/(?:0{16}FFFF0000)?(\w{8}):(\w{4})/;
  my $dotted   = sub { join '.', unpack 'C4', pack 'L', hex $_[0] };
  my @connections;
  while ($tables =~ /^ *\d+: $endpoint $endpoint 01 0{8}:/gm) {
    push @connections, { client => $dotted->($1), client_port => hex $2, server => $dotted->($3), server_port => hex $4 };
  }
  return @connections;
}

# Whether a connection was opened from here. Data that arrives at a listening port is a request.
sub _is_client {
  my ($connection) = @_;
  if (time - $ports_read_at > 1) {
    # The state 0A is TCP_LISTEN.
    %is_listening  = map { hex($_) => 1 } _socket_tables() =~ /^ *\d+: \w+:(\w{4}) \S+ 0A /gm;
    $ports_read_at = time;
  }
  return !$is_listening{ $connection->{client_port} };
}

sub _socket_tables {
  return join '', map { read_file("/proc/net/$_") } qw(tcp tcp6);
}

sub _key {
  my ($connection) = @_;
  return join ':', @{$connection}{qw(server server_port client_port)};
}

# Resets the server, which otherwise would notice only when it sends again. Returns the packet for the client: RST and FIN in turn.
sub _reset {
  my ($packet, $tcp, $fault, $sequence) = @_;
  _send($tcp, TCP_RST, $tcp->{acknowledged});
  $counts_by_address{ $tcp->{server} }{$fault}++;
  return to_closing($packet, ++$total_by_address{ $tcp->{server} } % 2 ? TCP_RST : TCP_FIN, $sequence);
}

sub _doom {
  my ($connection, %doom) = @_;
  $doomed{ _key($connection) } = \%doom;
  _send($connection, TCP_SYN, 0);
  return;
}

# A send fails while a partition cuts the link, which is the same as a lost packet.
sub _send {
  my ($connection, $flags, $sequence) = @_;
  my $server = pack_sockaddr_in(0, inet_aton($connection->{server}));
  send _raw_socket(), bare_segment($connection, $flags, $sequence), 0, $server;
  return;
}

# An open raw socket gets a copy of every segment, so none is kept.
sub _raw_socket {
  socket my $socket, AF_INET, SOCK_RAW, IPPROTO_TCP or die "no raw socket, which needs the capability NET_RAW: $!\n";
  return $socket;
}

1;
