#!/usr/bin/perl
# Delays, reorders, drops and rate-limits packets from chosen addresses, and replaces responses with connection resets. The pod's agent runs this
# program, because Node.js has no netlink sockets. The kernel passes the packets through NFQUEUE, which also exists in kernels without netem. If this
# program exits, all packets pass.
#
# The argument is the queue number. Each line of standard input is a request, and gets a one-line response:
#   rules ADDRESS,LOSS,REORDER,RESET,BYTES_PER_S,DELAYS ...  replaces all rules. LOSS, REORDER and RESET are ratios from 0 to 1. A rate of 0 means no
#                                                           limit. DELAYS are joined by `+`, each as in Agent::Delay.
#   counts                                                  prints `ADDRESS,SENT,LOST,REORDERED,RESET,DELAYED,DELAY_SUM_S ...`
use strict;
use warnings;
use FindBin;
use IO::Handle;
use Time::HiRes qw(time);
use lib "$FindBin::Bin/lib";
use Agent::EventLoop qw(serve_requests wait_readable);
use Agent::Files qw(read_file);
use Agent::Link;
use Agent::NfQueue;
use Agent::Packet qw(destination_port has_tcp_payload source_address to_reset total_length);

my $queue = Agent::NfQueue->new(shift);
my (%rule_by_address, %link_by_address);
# The delayed packets, each as [time of delivery, ID], earliest first.
my @delayed;
my %is_listening;
my $ports_read_at = 0;

# Whether a packet carries data of a connection that was opened from here. Data that arrives at a listening port is a request.
sub is_response {
  my ($packet) = @_;
  return 0 if !has_tcp_payload($packet);
  if (time - $ports_read_at > 1) {
    # The state 0A is TCP_LISTEN.
    my @ports = map { read_file("/proc/net/$_") =~ /^ *\d+: \w+:(\w{4}) \S+ 0A /gm } qw(tcp tcp6);
    %is_listening  = map { hex($_) => 1 } @ports;
    $ports_read_at = time;
  }
  return !$is_listening{ destination_port($packet) };
}

sub handle_packet {
  my ($id, $packet) = @_;
  return $queue->accept_packet($id) if !defined $packet;
  my $address = source_address($packet);
  my $rule    = $rule_by_address{$address} or return $queue->accept_packet($id);
  my $link    = $link_by_address{$address} //= Agent::Link->new;
  my $now     = time;
  my ($outcome, $due) = $link->schedule($rule, $now, total_length($packet), sub { is_response($packet) });
  return $queue->drop_packet($id)                      if $outcome eq 'drop';
  return $queue->accept_packet($id, to_reset($packet)) if $outcome eq 'reset';
  return $queue->accept_packet($id)                    if $due <= $now;
  my $index = @delayed;
  $index-- while $index > 0 && $delayed[$index - 1][0] > $due;
  splice @delayed, $index, 0, [$due, $id];
  return;
}

sub set_rules {
  my @rules = @_;
  %rule_by_address = ();
  for my $rule (@rules) {
    my ($address, $loss, $reorder, $reset, $rate, $delays) = split /,/, $rule;
    $rule_by_address{$address} =
      { loss => $loss, reorder => $reorder, reset => $reset, bytes_per_s => $rate, delays => [split /[+]/, $delays // ''] };
  }
  return 'done';
}

sub format_counters {
  return join ' ', map { join ',', $_, $link_by_address{$_}->counters } sort keys %link_by_address;
}

STDOUT->autoflush(1);
print "ready\n";
while (1) {
  $queue->accept_packet((shift @delayed)->[1]) while @delayed && $delayed[0][0] <= time;
  my ($has_request, $has_packets) = wait_readable(@delayed ? $delayed[0][0] - time : undef, \*STDIN, $queue->{socket});
  last if $has_request && !serve_requests({ rules => \&set_rules, counts => \&format_counters });
  next if !$has_packets;
  handle_packet(@{$_}) for $queue->receive;
}
