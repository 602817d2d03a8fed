# Records a node's events, such as `rename /data/db`, and finds the one at which a breakpoint is set. src/cluster/breakpoints.ts defines both.
package Agent::Watch;

use strict;
use warnings;

use List::Util qw(none);

use constant MAX_EVENTS => 5000;

# `$peers` has the addresses, joined by `+`, to which a `send` counts. The other arguments are a breakpoint, without which the watch only records.
# `$when` is `before` or `after`. The pattern and its exceptions are in hexadecimal, because they may have spaces.
# `$scope` is `node` or `thread`, and says whose calls wait once the breakpoint is reached.
sub new {
  my ($class, $peers, @breakpoint) = @_;
  my ($when, $nth, $scope, @hex_patterns) = @breakpoint;
  my ($regex, @exceptions) = map { _regex_of(pack 'H*', $_) } @hex_patterns;
  my %is_peer = map { $_ => 1 } split /[+]/, $peers;
  return bless { events => [], is_peer => \%is_peer, when => $when, remaining => $nth, scope => $scope, regex => $regex, exceptions => \@exceptions }, $class;
}

# The groups are atomic, so that many stars cannot make the match slow.
sub _regex_of {
  my ($pattern) = @_;
  my ($head, @parts) = map { quotemeta } split /[*]/, $pattern, -1;
  my $tail   = @parts ? '.*' . pop @parts : '';
  my $middle = join '', map { "(?>.*?$_)" } @parts;
  return qr/^$head$middle$tail\z/;
}

# Must be called before each event, and again after it.
sub observe {
  my ($self, $when, $event, $thread) = @_;
  return if $event =~ /^send .* (\S+)\z/ && !$self->{is_peer}{$1};
  if (!$self->{regex}) {
    push @{ $self->{events} }, $event if $when eq 'before' && @{ $self->{events} } < MAX_EVENTS;
  }
  elsif ($when eq $self->{when} && $event =~ $self->{regex} && (none { $event =~ $_ } @{ $self->{exceptions} }) && --$self->{remaining} == 0) {
    $self->{is_reached} = 1;
    $self->{thread}     = $thread;
    $self->{events}     = [$event];
  }
  return;
}

sub holds {
  my ($self, $thread) = @_;
  return $self->{is_reached} && ($self->{scope} eq 'node' || $self->{thread} == $thread);
}

# A breakpoint ends with its process. The agent may have exited too, and then nobody would release the next one.
sub disarm {
  my ($self) = @_;
  @{$self}{qw(is_reached remaining)} = (0, 0);
  return;
}

# Returns the events since the last call. With a breakpoint, that is only the event at which it was reached.
sub take_events {
  my ($self) = @_;
  return splice @{ $self->{events} };
}

1;
