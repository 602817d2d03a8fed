# Reads and rewrites the headers of IPv4 packets (RFC 791) and TCP segments (RFC 9293).
package Agent::Packet;

use strict;
use warnings;
use Exporter qw(import);
use Socket qw(IPPROTO_TCP IPPROTO_UDP inet_aton inet_ntoa);

our @EXPORT_OK = qw(TCP_FIN TCP_RST TCP_SYN bare_segment checksum parse_tcp ports source_address to_closing total_length truncate_payload);

use constant {
  IP_TOTAL_LENGTH => 2,
  IP_PROTOCOL     => 9,
  IP_CHECKSUM     => 10,
  IP_SOURCE       => 12,
  TCP_SEQUENCE    => 4,
  TCP_DATA_OFFSET => 12,
  TCP_FLAGS       => 13,
  TCP_CHECKSUM    => 16,
};
use constant { TCP_HEADER_BYTES => 20, TCP_FIN => 0x01, TCP_SYN => 0x02, TCP_RST => 0x04, TCP_PSH => 0x08, TCP_ACK => 0x10 };

sub source_address {
  my ($packet) = @_;
  return join '.', unpack 'C4', substr $packet, IP_SOURCE, 4;
}

# Returns the source and the destination port of a TCP segment or a UDP datagram, or nothing for another protocol.
sub ports {
  my ($packet) = @_;
  my $protocol = ord substr $packet, IP_PROTOCOL, 1;
  return if $protocol != IPPROTO_TCP && $protocol != IPPROTO_UDP;
  return unpack 'nn', substr $packet, _ip_header_bytes($packet);
}

sub total_length {
  my ($packet) = @_;
  return unpack 'n', substr $packet, IP_TOTAL_LENGTH, 2;
}

# Returns the fields of a TCP segment that a server sent, or nothing for another protocol. `copied_bytes` is the part of the payload that is at hand.
sub parse_tcp {
  my ($packet) = @_;
  return if ord(substr $packet, IP_PROTOCOL, 1) != IPPROTO_TCP;
  my $ip_bytes = _ip_header_bytes($packet);
  my %tcp;
  @tcp{qw(server client)} = map { inet_ntoa($_) } unpack 'a4 a4', substr $packet, IP_SOURCE, 8;
  (@tcp{qw(server_port client_port sequence acknowledged)}, my $offset, $tcp{flags}) = unpack 'nnNNCC', substr $packet, $ip_bytes;
  my $header_bytes = $ip_bytes + 4 * ($offset >> 4);
  return { %tcp, payload_bytes => total_length($packet) - $header_bytes, copied_bytes => length($packet) - $header_bytes };
}

# Turns a TCP segment into an empty one with TCP_RST or TCP_FIN. The receiver accepts it if it expects the sequence number, by default that of the segment.
sub to_closing {
  my ($packet, $flag, $sequence) = @_;
  my $ip  = substr $packet, 0, _ip_header_bytes($packet);
  my $tcp = substr $packet, length $ip, TCP_HEADER_BYTES;
  substr $tcp, TCP_SEQUENCE, 4, pack 'N', $sequence if defined $sequence;
  substr $tcp, TCP_DATA_OFFSET, 2, pack 'CC', (TCP_HEADER_BYTES / 4) << 4, $flag | TCP_ACK;
  return _assemble($ip, $tcp);
}

# Keeps the first bytes of a segment's payload, and removes a FIN.
sub truncate_payload {
  my ($packet, $kept_bytes) = @_;
  my $ip  = substr $packet, 0, _ip_header_bytes($packet);
  my $tcp = substr $packet, length $ip, $kept_bytes - parse_tcp($packet)->{copied_bytes};
  substr $tcp, TCP_FLAGS, 1, chr(TCP_PSH | TCP_ACK);
  return _assemble($ip, $tcp);
}

# A segment without data or IP header, from the client of a connection to its server.
sub bare_segment {
  my ($connection, $flags, $sequence) = @_;
  my $tcp = pack 'nnN x4 CC x6', @{$connection}{qw(client_port server_port)}, $sequence, (TCP_HEADER_BYTES / 4) << 4, $flags;
  return _with_checksum(inet_aton($connection->{client}) . inet_aton($connection->{server}), $tcp);
}

sub _assemble {
  my ($ip, $tcp) = @_;
  substr $ip, IP_TOTAL_LENGTH, 2, pack 'n', length($ip) + length $tcp;
  substr $ip, IP_CHECKSUM, 2, "\0\0";
  substr $ip, IP_CHECKSUM, 2, checksum($ip);
  return $ip . _with_checksum(substr($ip, IP_SOURCE, 8), $tcp);
}

sub _with_checksum {
  my ($addresses, $tcp) = @_;
  substr $tcp, TCP_CHECKSUM, 2, "\0\0";
  substr $tcp, TCP_CHECKSUM, 2, checksum($addresses . pack('nn', IPPROTO_TCP, length $tcp) . $tcp);
  return $tcp;
}

# The Internet checksum (RFC 1071). The added zero pads an odd number of bytes, and is ignored otherwise.
sub checksum {
  my ($bytes) = @_;
  my $sum = unpack '%32n*', "$bytes\0";
  $sum = ($sum & 0xffff) + ($sum >> 16) while $sum >> 16;
  return pack 'n', ~$sum & 0xffff;
}

sub _ip_header_bytes {
  my ($packet) = @_;
  return 4 * (ord($packet) & 0x0f);
}

1;
