use strict;
use warnings;
use Errno qw(EIO ENOSPC);
use Test::More;
use Agent::DiskRules qw(apply_rules);

my $append    = { offset => 10, length => 1, size => 10 };
my $overwrite = { offset => 9,  length => 1, size => 10 };
my @slow      = ('slow:write+fdatasync:constant:1', 'slow:fdatasync:constant:2');

is_deeply [apply_rules(['full'], ['write'], $append)],    [0, ENOSPC], 'a full disk refuses to grow a file';
is_deeply [apply_rules(['full'], ['write'], $overwrite)], [0, 0],      'a full disk allows overwriting';
is_deeply [apply_rules(['error:1:rename+remove'], ['remove'])], [0, EIO], 'an error applies to the listed kinds';
is_deeply [apply_rules(['error:1:rename+remove'], ['write'])],  [0, 0],   'and to no others';
is_deeply [apply_rules(['full', 'error:1:write'], ['write'], $append)], [0, ENOSPC], 'the first error wins';
is_deeply [apply_rules(\@slow, ['write'])],              [1, 0], 'a delay applies to the listed kinds';
is_deeply [apply_rules(\@slow, ['write', 'fdatasync'])], [3, 0], 'each rule delays a synchronous write once';

my $once = ['once:full'];
is_deeply [map { (apply_rules($once, ['write'], $_))[1] } $overwrite, $append, $append], [0, ENOSPC, 0], 'a rule may fail a single call';

srand 1;
my $failures = grep { (apply_rules(['error:0.25:write'], ['write']))[1] } 1 .. 4000;
cmp_ok abs($failures - 1000), '<', 100, 'errors have the requested ratio';

done_testing;
