# The calls are those of this process, so that its own /proc entries and memory are decoded.
use strict;
use warnings;
use Fcntl qw(O_APPEND O_DSYNC O_WRONLY SEEK_SET);
use File::Temp;
use Test::More;
use Agent::DiskCall qw(file_of kind_of write_of);

my $file = File::Temp->new;
syswrite $file, 'x' x 100;

sub call_of {
  my ($name, @args) = @_;
  return { thread => $$, name => $name, args => \@args };
}

# Decodes a call on a descriptor that was opened with `$flags`, and whose position is 10.
sub decode {
  my ($flags, $name, @args) = @_;
  sysopen my $handle, $file->filename, O_WRONLY | $flags or die "$!\n";
  sysseek $handle, 10, SEEK_SET;
  my $call = call_of($name, fileno $handle, @args);
  return write_of($call, (file_of($call))[1]);
}

sub range {
  my @args = @_;
  return [@{ decode(@args) }{qw(offset length size)}];
}

my $iovecs  = pack 'Q*', 0, 3, 0, 4;
my $address = unpack 'Q', pack 'P', $iovecs;

is_deeply range(0,        'write',     0, 5),            [10,  5,  100], 'write uses the file position';
is_deeply range(O_APPEND, 'write',     0, 5),            [100, 5,  100], 'an append uses the end of the file';
is_deeply range(0,        'pwrite64',  0, 5, 0),         [0,   5,  100], 'pwrite64 has an offset';
is_deeply range(0,        'writev',    $address, 2),     [10,  7,  100], 'writev sums its buffers';
is_deeply range(0,        'pwritev',   $address, 2, 50), [50,  7,  100], 'pwritev has an offset';
is_deeply range(0,        'pwritev2',  $address, 2, ~0, 0, 0), [10, 7, 100], 'pwritev2 with offset -1 uses the file position';
is_deeply range(O_APPEND, 'fallocate', 0, 20, 30),       [20,  30, 100], 'fallocate ignores O_APPEND';
is_deeply range(O_APPEND, 'ftruncate', 40),              [40,  0,  100], 'ftruncate ignores O_APPEND';

ok !decode(0,      'write', 0, 5)->{is_synced}, 'a plain write is not synchronous';
ok decode(O_DSYNC, 'write', 0, 5)->{is_synced}, 'O_DSYNC makes a write synchronous';
ok decode(0, 'pwritev2', $address, 2, 0, 0, 2)->{is_synced}, 'so does RWF_DSYNC';
ok !decode(0, 'fsync'), 'a sync is not a write';

my $path = "data/log\0";
is_deeply [file_of(call_of('unlinkat', 0, unpack 'Q', pack 'P', $path))], ['/data/log'], 'a path argument is read from memory';
is kind_of(call_of('futex')), undef, 'a wait is not a disk call';

done_testing;
