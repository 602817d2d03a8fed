#!/usr/bin/perl
# Delays, reorders, drops and rate-limits packets from chosen addresses, and resets connections to them. The pod's agent runs this
# program, because Node.js has no netlink sockets. The kernel passes the packets through NFQUEUE, which also exists in kernels without netem. If this
# program exits, all packets pass.
#
# The argument is the queue number. Each line of standard input is a request, and gets a one-line response:
#   rules ADDRESS,LOSS,REORDER,RESETS,BYTES_PER_S,DELAYS ...  replaces all rules. LOSS and REORDER are ratios from 0 to 1, and RESETS has one for each
#                                                            fault of Agent::Resets. A rate of 0 means no limit. DELAYS are as in Agent::Delay.
#                                                            Lists are joined by `+`. An ADDRESS that ends in `:PORT` takes precedence for the packets
#                                                            with this source or destination port.
#   counts                                                   prints `ADDRESS,SENT,LOST,REORDERED,DELAYED,DELAY_SUM_S,BULK_BYTES,RESETS ...`, with a count of
#                                                            resets for each fault.
use strict;
use warnings;
use FindBin;
use IO::Handle;
use List::Util qw(first min);
use Time::HiRes qw(time);
use lib "$FindBin::Bin/lib";
use Agent::EventLoop qw(serve_requests wait_readable);
use Agent::Link;
use Agent::NfQueue;
use Agent::Packet qw(ports source_address total_length);
use Agent::Resets;

my $queue = Agent::NfQueue->new(shift);
my (%rule_by_address, %link_by_address);
# The delayed packets, each as [time of delivery, ID, replacement], earliest first.
my @delayed;

sub handle_packet {
  my ($id, $packet) = @_;
  return $queue->accept_packet($id) if !defined $packet;
  my $source  = source_address($packet);
  my $address = first { $rule_by_address{$_} } (map { "$source:$_" } ports($packet)), $source;
  return $queue->accept_packet($id) if !defined $address;
  my $rule    = $rule_by_address{$address};
  my $link    = $link_by_address{$address} //= Agent::Link->new;
  my $now     = time;
  my ($outcome, $due) = $link->schedule($rule, $now, total_length($packet));
  return $queue->drop_packet($id) if $outcome eq 'drop';
  my $replacement = Agent::Resets::replacement($packet);
  return $queue->accept_packet($id, $replacement) if $due <= $now;
  my $index = @delayed;
  $index-- while $index > 0 && $delayed[$index - 1][0] > $due;
  splice @delayed, $index, 0, [$due, $id, $replacement];
  return;
}

sub set_rules {
  my @rules = @_;
  %rule_by_address = ();
  my %ratios_by_address;
  for my $rule (@rules) {
    my ($address, $loss, $reorder, $resets, $rate, $delays) = split /,/, $rule;
    $rule_by_address{$address} = { loss => $loss, reorder => $reorder, bytes_per_s => $rate, delays => [split /[+]/, $delays // ''] };
    @{ $ratios_by_address{$address} }{ (Agent::Resets::FAULTS) } = split /[+]/, $resets;
  }
  Agent::Resets::set_ratios(%ratios_by_address);
  $queue->copy_payloads(Agent::Resets::uses('cut-responses'));
  return 'done';
}

sub format_counters {
  return join ' ', map { join ',', $_, $link_by_address{$_}->counters, Agent::Resets::counters($_) } sort keys %link_by_address;
}

STDOUT->autoflush(1);
print "ready\n";
while (1) {
  $queue->accept_packet(@{ shift @delayed }[1, 2]) while @delayed && $delayed[0][0] <= time;
  Agent::Resets::sweep();
  my $wake_at = min(Agent::Resets::sweep_time(), @delayed ? $delayed[0][0] : ());
  my ($has_request, $has_packets) = wait_readable(defined $wake_at ? $wake_at - time : undef, \*STDIN, $queue->{socket});
  last if $has_request && !serve_requests({ rules => \&set_rules, counts => \&format_counters });
  next if !$has_packets;
  handle_packet(@{$_}) for $queue->receive;
}
