# Samples delays from the distributions of src/base/ports/conditions.ts.
package Agent::Delay;

use strict;
use warnings;
use Exporter qw(import);
use List::Util qw(min);

our @EXPORT_OK = qw(delay_quantile sample_delay);

# Returns the delay in seconds at a quantile from 0 (inclusive) to 1 (exclusive).
# The distribution is `constant:SECONDS`, `uniform:MIN:MAX`, `exponential:MIN:MEAN:MAX` or `pareto:MIN:MAX`.
sub delay_quantile {
  my ($distribution, $quantile) = @_;
  my ($kind, $min, @parameters) = split /:/, $distribution;
  my $max = $parameters[-1];
  return $min                                       if $kind eq 'constant';
  return $min + $quantile * ($max - $min)           if $kind eq 'uniform';
  return $min / (1 - $quantile * (1 - $min / $max)) if $kind eq 'pareto';
  return min($max, $min - $parameters[0] * log(1 - $quantile));
}

sub sample_delay {
  my ($distribution) = @_;
  return delay_quantile($distribution, rand);
}

1;
