# Describes one of a connection's first messages as an event. src/cluster/breakpoints.ts defines those.
package Agent::Send;

use strict;
use warnings;
use Exporter qw(import);
use Socket qw(AF_INET AF_INET6 inet_ntoa sockaddr_family);

our @EXPORT_OK = qw(describe_send);

# Returns nothing unless the socket is connected by IP. The lower port is taken for the one that listens, because the kernel hands out high ones.
# Nodes have IPv4 addresses, which an IPv6 socket shows in its last four bytes.
sub describe_send {
  my ($nth, $socket) = @_;
  my $peer   = $socket && getpeername $socket or return;
  my $offset = { AF_INET, 4, AF_INET6, 20 }->{ sockaddr_family($peer) } or return;
  my ($own_port, $peer_port) = map { unpack 'x2n', $_ } getsockname($socket), $peer;
  my $host = inet_ntoa(substr $peer, $offset, 4);
  return $own_port < $peer_port ? "send #$nth from port $own_port to $host" : "send #$nth to port $peer_port of $host";
}

1;
