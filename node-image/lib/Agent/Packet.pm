# Reads and rewrites the headers of IPv4 packets (RFC 791) and TCP segments (RFC 9293).
package Agent::Packet;

use strict;
use warnings;
use Exporter qw(import);
use Socket qw(IPPROTO_TCP);

our @EXPORT_OK = qw(checksum destination_port has_tcp_payload source_address to_reset total_length);

use constant {
  IP_TOTAL_LENGTH      => 2,
  IP_PROTOCOL          => 9,
  IP_CHECKSUM          => 10,
  IP_SOURCE            => 12,
  TCP_DESTINATION_PORT => 2,
  TCP_DATA_OFFSET      => 12,
  TCP_CHECKSUM         => 16,
};
use constant { TCP_HEADER_BYTES => 20, TCP_RST => 0x04, TCP_ACK => 0x10 };

sub source_address {
  my ($packet) = @_;
  return join '.', unpack 'C4', substr $packet, IP_SOURCE, 4;
}

sub total_length {
  my ($packet) = @_;
  return unpack 'n', substr $packet, IP_TOTAL_LENGTH, 2;
}

sub destination_port {
  my ($packet) = @_;
  return unpack 'n', substr $packet, _ip_header_bytes($packet) + TCP_DESTINATION_PORT, 2;
}

sub has_tcp_payload {
  my ($packet) = @_;
  return 0 if ord(substr $packet, IP_PROTOCOL, 1) != IPPROTO_TCP;
  my $ip_bytes  = _ip_header_bytes($packet);
  my $tcp_bytes = 4 * (ord(substr $packet, $ip_bytes + TCP_DATA_OFFSET, 1) >> 4);
  return total_length($packet) > $ip_bytes + $tcp_bytes;
}

# Turns a TCP segment into a reset of its connection. The receiver accepts it, because it has the expected sequence number.
sub to_reset {
  my ($packet) = @_;
  my $ip  = substr $packet, 0, _ip_header_bytes($packet);
  my $tcp = substr $packet, length $ip, TCP_HEADER_BYTES;
  substr $ip, IP_TOTAL_LENGTH, 2, pack 'n', TCP_HEADER_BYTES + length $ip;
  substr $ip, IP_CHECKSUM, 2, "\0\0";
  substr $ip, IP_CHECKSUM, 2, checksum($ip);
  substr $tcp, TCP_DATA_OFFSET, 2, pack 'CC', (TCP_HEADER_BYTES / 4) << 4, TCP_RST | TCP_ACK;
  my $pseudo_header = substr($ip, IP_SOURCE, 8) . pack 'nn', IPPROTO_TCP, TCP_HEADER_BYTES;
  substr $tcp, TCP_CHECKSUM, 2, "\0\0";
  substr $tcp, TCP_CHECKSUM, 2, checksum($pseudo_header . $tcp);
  return $ip . $tcp;
}

# The Internet checksum (RFC 1071) of an even number of bytes.
sub checksum {
  my ($bytes) = @_;
  my $sum = unpack '%32n*', $bytes;
  $sum = ($sum & 0xffff) + ($sum >> 16) while $sum >> 16;
  return pack 'n', ~$sum & 0xffff;
}

sub _ip_header_bytes {
  my ($packet) = @_;
  return 4 * (ord($packet) & 0x0f);
}

1;
