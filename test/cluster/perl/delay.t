use strict;
use warnings;
use List::Util qw(sum0);
use Test::More;
use Agent::Delay qw(delay_quantile sample_delay);

sub rounded_quantile {
  my ($distribution, $quantile) = @_;
  return 0 + sprintf '%.6f', delay_quantile($distribution, $quantile);
}

is rounded_quantile('constant:0.25', 0.9),   0.25, 'a constant delay does not vary';
is rounded_quantile('uniform:1:3',   0.25),  1.5,  'a uniform delay is linear in the quantile';
is rounded_quantile('pareto:1:3',    0.5),   1.5,  'the median of a bounded Pareto delay is the harmonic mean of its bounds';
is rounded_quantile('exponential:1:2:100', 1 - exp -1), 3, 'an exponential delay adds its mean to its minimum';
is rounded_quantile('exponential:1:2:4',   0.999),      4, 'an exponential delay is capped';
is rounded_quantile($_, 0),         1, "$_ starts at its minimum" for qw(uniform:1:3 pareto:1:3 exponential:1:2:3);
is rounded_quantile($_, 1 - 1e-12), 3, "$_ ends at its maximum"   for qw(uniform:1:3 pareto:1:3 exponential:1:2:3);
is sample_delay($_), 0.01, "$_ has equal bounds, and so is constant" for qw(uniform:0.01:0.01 pareto:0.01:0.01);

srand 1;
my $mean = sum0(map { sample_delay('exponential:0:2:1000') } 1 .. 10_000) / 10_000;
cmp_ok abs($mean - 2), '<', 0.1, 'samples have the requested mean';

done_testing;
