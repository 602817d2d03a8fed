use strict;
use warnings;
use Test::More;
use Agent::NfQueue;
use Agent::Packet qw(TCP_RST checksum parse_tcp ports source_address to_closing total_length truncate_payload);
use Agent::Resets;

# A segment from 10.0.0.1:80 to 10.0.0.2:5000, with the sequence number 1234 and 12 bytes of TCP options.
sub segment {
  my ($payload) = @_;
  my $ip  = pack 'CCnnnCCn C4 C4', 0x45, 0, 52 + length($payload), 1, 0, 64, 6, 0, 10, 0, 0, 1, 10, 0, 0, 2;
  my $tcp = pack 'nnNNCCnnn x12', 80, 5000, 1234, 99, 8 << 4, 0x18, 500, 0, 0;
  return $ip . $tcp . $payload;
}

is unpack('H*', checksum(pack 'H*', '0001f203f4f5f6f7')), '220d', 'the checksum matches the example in RFC 1071';
is unpack('H*', checksum("\x01")), 'feff', 'an odd byte is padded';
is source_address(segment('')), '10.0.0.1';
is_deeply [ports(segment(''))], [80, 5000];
is_deeply [ports(segment('') =~ s/^.{9}\K./\x01/sr)], [], 'ICMP has no ports';
is parse_tcp(segment(''))->{client_port},    5000;
is parse_tcp(segment('x'))->{payload_bytes}, 1;
is parse_tcp(segment(''))->{payload_bytes},  0, 'TCP options are not payload';

subtest 'a truncated segment has the first bytes, and a valid checksum' => sub {
  my $cut = truncate_payload(segment('response'), 3);
  is_deeply [substr($cut, 52), total_length($cut)], ['res', 55];
  is checksum(substr($cut, 12, 8) . pack('nn', 6, 35) . substr $cut, 20), "\0\0";
};

subtest 'a new connection is reset only at its first three responses, an older one at any' => sub {
  no warnings qw(once redefine);
  # The test must not send packets, and may not be allowed to.
  local *Agent::Resets::_raw_socket = local *Agent::Resets::_send = sub { };
  my $syn_ack = segment('');
  substr $syn_ack, 33, 1, "\x12";
  Agent::Resets::set_ratios('10.0.0.1' => { (map { $_ => 0 } Agent::Resets::FAULTS), 'reset-handshakes' => 1 });
  my $resets = sub { join '', map { defined Agent::Resets::replacement($_) ? 1 : 0 } @_ };
  is $resets->((segment('x')) x 4),                        '1111';
  is $resets->($syn_ack, segment(''), (segment('x')) x 4), '001110';
  is_deeply [Agent::Resets::counters('10.0.0.1')], [0, 0, 7, 0];
};

subtest 'a reset keeps its connection and sequence number, and has valid checksums' => sub {
  my $reset = to_closing(segment('response'), TCP_RST);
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
