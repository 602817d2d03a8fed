use strict;
use warnings;
use IO::Socket::INET;
use Test::More;
use Agent::Send qw(describe_send);

# The port is below those that the kernel hands out.
my ($listener) = grep { defined } map { IO::Socket::INET->new(LocalAddr => "127.0.0.1:$_", Listen => 1) } 20_000 .. 20_020;
my $port       = $listener->sockport;
my $client     = IO::Socket::INET->new("127.0.0.1:$port");
my $server     = $listener->accept;
pipe my $reader, my $writer or die "pipe: $!\n";

is describe_send(1, $client), "send #1 to port $port of 127.0.0.1",   'a client names the port of its peer';
is describe_send(4, $server), "send #4 from port $port to 127.0.0.1", 'a server names its own';
ok !describe_send(1, $writer), 'a pipe has no messages';
ok !describe_send(1),          'nor has a socket that is closed';

done_testing;
