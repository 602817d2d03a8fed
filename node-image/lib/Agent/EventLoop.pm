# What the main loops of both helpers share: waiting for input, and responding to the agent's requests.
package Agent::EventLoop;

use strict;
use warnings;
use Exporter qw(import);
use List::Util qw(max);

our @EXPORT_OK = qw(select_bits serve_requests wait_readable);

sub select_bits {
  my @handles = @_;
  my $bits    = '';
  vec($bits, fileno $_, 1) = 1 for @handles;
  return $bits;
}

# Waits for input, for at most `$timeout_s` if that is defined. Returns, for each handle, whether it is readable.
sub wait_readable {
  my ($timeout_s, @handles) = @_;
  my $bits = select_bits(@handles);
  $bits = '' if select($bits, undef, undef, defined $timeout_s ? max(0, $timeout_s) : undef) <= 0;
  return map { vec $bits, fileno $_, 1 } @handles;
}

my $unread = '';

# Reads from standard input. For each complete line, calls the handler that its first word names with the other words, and prints the result as one
# line. Returns false at the end of the input.
sub serve_requests {
  my ($handlers) = @_;
  sysread STDIN, $unread, 65_536, length $unread or return 0;
  while ($unread =~ s/^(.*)\n//) {
    my ($request, @args) = split ' ', $1;
    print $handlers->{$request}->(@args), "\n";
  }
  return 1;
}

1;
