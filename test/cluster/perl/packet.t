use strict;
use warnings;
use Test::More;
use Agent::NfQueue;
use Agent::Packet qw(checksum destination_port has_tcp_payload source_address to_reset total_length);

# A segment from 10.0.0.1:80 to 10.0.0.2:5000, with the sequence number 1234 and 12 bytes of TCP options.
sub segment {
  my ($payload) = @_;
  my $ip  = pack 'CCnnnCCn C4 C4', 0x45, 0, 52 + length($payload), 1, 0, 64, 6, 0, 10, 0, 0, 1, 10, 0, 0, 2;
  my $tcp = pack 'nnNNCCnnn x12', 80, 5000, 1234, 99, 8 << 4, 0x18, 500, 0, 0;
  return $ip . $tcp . $payload;
}

is unpack('H*', checksum(pack 'H*', '0001f203f4f5f6f7')), '220d', 'the checksum matches the example in RFC 1071';
is source_address(segment('')),   '10.0.0.1';
is destination_port(segment('')), 5000;
ok has_tcp_payload(segment('x'));
ok !has_tcp_payload(segment('')), 'TCP options are not payload';

subtest 'a reset keeps its connection and sequence number, and has valid checksums' => sub {
  my $reset = to_reset(segment('response'));
  is_deeply [length $reset, total_length($reset)], [40, 40];
  is_deeply [unpack 'x20 nnNNCC', $reset], [80, 5000, 1234, 99, 5 << 4, 0x14];
  is checksum(substr $reset, 0, 20), "\0\0";
  is checksum(substr($reset, 12, 8) . pack('nn', 6, 20) . substr $reset, 20), "\0\0";
};

sub netlink_message {
  my ($type, $attributes) = @_;
  return pack 'LSSLL x4 a* x!4', 20 + length($attributes), $type, 0, 0, 0, $attributes;
}

subtest 'packets are extracted from padded netlink messages' => sub {
  my $with_payload    = netlink_message(0x300, pack 'SSNnC x SSa5', 11, 1, 7, 0, 0, 9, 10, 'hello');
  my $without_payload = netlink_message(0x300, pack 'SSNnC', 11, 1, 8, 0, 0);
  my $error           = netlink_message(2,     pack 'SSNnC', 11, 1, 9, 0, 0);
  is_deeply [Agent::NfQueue::parse_packets($with_payload . $error . $without_payload)], [[7, 'hello'], [8, undef]];
};

done_testing;
