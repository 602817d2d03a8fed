use strict;
use warnings;
use Test::More;
use Agent::Watch;

# Returns which of three threads wait at a breakpoint before the second log line, after each has logged one.
sub held_threads {
  my ($scope) = @_;
  my $watch = Agent::Watch->new('+', 'before', 2, $scope, unpack 'H*', 'log *');
  $watch->observe('before', 'log hello', $_) for 1 .. 3;
  return [grep { $watch->holds($_) } 1 .. 3];
}

is_deeply held_threads('node'),   [1, 2, 3], 'a breakpoint of the node holds all threads';
is_deeply held_threads('thread'), [2],       'a breakpoint of a thread holds only the one that has reached it';

my $watch = Agent::Watch->new('+', 'before', 2, 'node', map { unpack 'H*', $_ } '*', 'write *', '* /wal');
$watch->observe('before', $_, 1) for 'write /a', 'sync /a', 'sync /wal', 'write /b', 'rename /b', 'remove /a';
is_deeply [$watch->take_events], ['rename /b'], 'exceptions do not count';

my $recording = Agent::Watch->new('+10.0.0.2+10.0.0.3');
$recording->observe('before', "send #1 to port 7 of $_", 1) for qw(10.0.0.1 10.0.0.3);
is_deeply [$recording->take_events], ['send #1 to port 7 of 10.0.0.3'], 'only messages to peers count';

done_testing;
