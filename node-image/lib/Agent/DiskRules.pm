# Decides whether a disk call fails and how long it is delayed.
package Agent::DiskRules;

use strict;
use warnings;
use Errno qw(EIO ENOSPC);
use Exporter qw(import);
use List::Util qw(any);
use Agent::Delay qw(sample_delay);

our @EXPORT_OK = qw(apply_rules);

# Returns the delay in seconds and the errno, which are 0 if no rule applies. The first error wins, and delays add up.
# A rule is `full`, `error:RATIO:KINDS` or `slow:KINDS:DELAY`. KINDS are joined by `+`, and DELAY is as in Agent::Delay.
# After `once:`, a rule fails a single call, and is then removed from `$rules`.
# `$kinds` lists the kinds of operation that the call performs. `$write` is the result of Agent::DiskCall::write_of.
sub apply_rules {
  my ($rules, $kinds, $write) = @_;
  return (0, 0) if !@{$rules};
  my %is_performed = map { $_ => 1 } @{$kinds};
  my ($delay, $errno) = (0, 0);
  for my $rule (@{$rules}) {
    my ($fault, @parameters) = split /:/, $rule =~ s/^once://r, 3;
    if ($fault eq 'full') {
      $errno ||= ENOSPC if $write && $write->{offset} + $write->{length} > $write->{size};
      next;
    }
    next if !any { $is_performed{$_} } split /[+]/, $parameters[ $fault eq 'slow' ? 0 : 1 ];
    if    ($fault eq 'slow')        { $delay += sample_delay($parameters[1]) }
    elsif (rand() < $parameters[0]) { $errno ||= EIO }
  }
  @{$rules} = grep { !/^once:/ } @{$rules} if $errno;
  return ($delay, $errno);
}

1;
