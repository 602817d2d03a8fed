use strict;
use warnings;
use Test::More;
use Agent::Clock;

my $one_s = 1_000_000_000;
my $epoch  = 1_700_000_000;
my @exact  = (0, 0, 0);

sub real_deadline {
  my ($seconds, $ns, @skews) = @_;
  return [Agent::Clock::real_deadline($seconds, $ns, pack 'q6', @skews)];
}

is_deeply real_deadline($epoch + 60, 7, 0, 50 * $one_s, 0, @exact), [$epoch + 10, 7], 'a wall clock offset is removed exactly';
is_deeply real_deadline(100, 0, @exact, 0, -$one_s / 2, 0), [100, $one_s / 2], 'a small time is on the monotonic clock';
is_deeply real_deadline(120, 0, @exact, 100 * $one_s, 0, 2**32), [110, 0], 'a clock at double speed halves the wait';
is_deeply real_deadline(1, 0, @exact, 0, 5 * $one_s, 0), [0, 1], 'a deadline before boot does not become 0, which would disarm a timer';
is_deeply real_deadline(100, 0, 0, $one_s, 0, @exact), [], 'a wait on the clock without skew needs no correction';
is_deeply real_deadline(@{$_}, (0, $one_s, 0) x 2), [], "the timespec @{$_} is left alone"
  for [0, 0], [-1, 0], [1, $one_s], [2**40, 0];

done_testing;
