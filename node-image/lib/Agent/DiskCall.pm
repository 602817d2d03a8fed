# Decodes an intercepted system call: which file it affects, and which bytes it will change.
package Agent::DiskCall;

use strict;
use warnings;
use Exporter qw(import);
use Fcntl qw(O_APPEND O_DSYNC);
use List::Util qw(min pairmap pairvalues sum0);
use Agent::Files qw(read_file read_memory read_part);

our @EXPORT_OK = qw(data_of event_names file_of is_output kind_of lines_of write_of);

use constant {
  PATH_MAX         => 4096,
  MAX_OUTPUT_BYTES => 65_536,
  MAX_DATA_BYTES   => 4096,
  FDINFO_BYTES     => 128,
  SIZEOF_IOVEC     => 16,
  RWF_DSYNC        => 2,
  RWF_SYNC         => 4,
  CURRENT_POSITION => ~0,    # The offset -1 of pwritev2.
};

my %kind_by_name = (
  (map { $_ => 'write' } qw(write pwrite64 writev fallocate pwritev copy_file_range pwritev2)),
  (map { $_ => 'fdatasync' } qw(msync fsync fdatasync sync syncfs)),
  (map { $_ => 'truncate' } qw(truncate ftruncate)),
  (map { $_ => 'rename' } qw(rename renameat renameat2)),
  (map { $_ => 'remove' } qw(unlink unlinkat)),
);

# The index of the path argument, for calls that take a path instead of a file descriptor.
my %path_argument = (truncate => 0, rename => 1, renameat => 3, renameat2 => 3, unlink => 0, unlinkat => 1);

# Returns the kind of disk operation as rules name it, or undef if this is not a disk call.
sub kind_of {
  my ($call) = @_;
  return $kind_by_name{ $call->{name} };
}

# Returns the path of the affected file as the node sees it. For an open file, also returns a link in /proc through which this process can open it.
sub file_of {
  my ($call) = @_;
  my ($thread, $name, $args) = @{$call}{qw(thread name args)};
  return '/'                               if $name eq 'sync' || $name eq 'syncfs';
  return _mapped_file($thread, $args->[0]) if $name eq 'msync';
  if (defined $path_argument{$name}) {
    my ($path) = read_memory($thread, $args->[ $path_argument{$name} ], PATH_MAX) =~ /^([^\0]*)/;
    return $path =~ m{^/} ? $path : "/$path";
  }
  my $link = "/proc/$thread/fd/" . _descriptor_of($call);
  return (readlink($link), $link);
}

# Returns the first words of a call's events. A write to an empty file is both a `create` and a `write`.
sub event_names {
  my ($kind, $link) = @_;
  return 'sync' if $kind eq 'fdatasync';
  return $kind eq 'write' && -z $link ? qw(create write) : $kind;
}

# Whether the call writes to standard output or standard error.
sub is_output {
  my ($call) = @_;
  return $call->{args}[0] <= 2 && $call->{name} =~ /write/;
}

# Returns the lines that such a call prints.
sub lines_of {
  my ($call) = @_;
  return grep { length } split /[\r\n]/, join '', pairmap { read_memory($call->{thread}, $a, min($b, MAX_OUTPUT_BYTES)) } _buffers_of($call);
}

# Returns the last bytes that a call writes, or none if it copies them from a file.
sub data_of {
  my ($call) = @_;
  my @buffers = $call->{name} =~ /write/ ? _buffers_of($call) : ();
  my $data    = '';
  while (@buffers && length $data < MAX_DATA_BYTES) {
    my ($address, $length) = splice @buffers, -2;
    my $count = min($length, MAX_DATA_BYTES - length $data);
    $data = read_memory($call->{thread}, $address + $length - $count, $count) . $data;
  }
  return $data;
}

# Returns the address and the length of each buffer of a write.
sub _buffers_of {
  my ($call) = @_;
  my ($thread, $name, $args) = @{$call}{qw(thread name args)};
  return $name =~ /writev/ ? unpack 'Q*', read_memory($thread, $args->[1], SIZEOF_IOVEC * $args->[2]) : @{$args}[1, 2];
}

sub _descriptor_of {
  my ($call) = @_;
  return $call->{args}[ $call->{name} eq 'copy_file_range' ? 2 : 0 ];
}

sub _mapped_file {
  my ($thread, $address) = @_;
  no warnings 'portable';    ## no critic (ProhibitNoWarnings) -- addresses have 64 bits
  for my $line (split /\n/, read_file("/proc/$thread/maps")) {
    my ($start, $end, $path) = $line =~ /^(\w+)-(\w+)(?: \S+){4} +(.*)/ or next;
    return ($path, "/proc/$thread/root$path") if hex($start) <= $address && $address < hex($end);
  }
  return;
}

# Describes the change that a write or ftruncate is about to make. Returns nothing for other calls, and for anything but a regular file.
# `file` is the device and inode, `size` is the size before the call, and `is_synced` is true for a synchronous write.
sub write_of {
  my ($call, $link) = @_;
  my $name = $call->{name};
  return if $kind_by_name{$name} ne 'write' && $name ne 'ftruncate';
  my ($device, $inode, $size) = (stat $link)[0, 1, 7];
  return if !defined $device || !-f _;
  my $fdinfo = read_part("/proc/$call->{thread}/fdinfo/" . _descriptor_of($call), 0, FDINFO_BYTES);
  my ($position, $octal_flags) = $fdinfo =~ /pos:\s*(\d+)\s+flags:\s*(\d+)/ or return;
  my $flags = oct $octal_flags;
  my ($offset, $length) = _range_of($call);
  my $has_data = $name ne 'ftruncate' && $name ne 'fallocate';
  return {
    file        => "$device:$inode",
    offset      => $has_data && $flags & O_APPEND ? $size : $offset // $position,
    length      => $length,
    size        => $size,
    has_data    => $has_data,
    is_truncate => $name eq 'ftruncate',
    is_synced   => $flags & O_DSYNC || $name eq 'pwritev2' && $call->{args}[5] & (RWF_DSYNC | RWF_SYNC),
  };
}

# Returns the offset and length in a call's arguments. The offset is undef if the call writes at the file position.
sub _range_of {
  my ($call) = @_;
  my ($thread, $name, $args) = @{$call}{qw(thread name args)};
  return (undef, $args->[2]) if $name eq 'write';
  return @{$args}[3, 2]      if $name eq 'pwrite64';
  return @{$args}[2, 3]      if $name eq 'fallocate';
  return ($args->[1], 0)     if $name eq 'ftruncate';
  if ($name eq 'copy_file_range') {
    return ($args->[3] ? scalar unpack('Q', read_memory($thread, $args->[3], 8)) : undef, $args->[4]);
  }
  my $length = sum0 pairvalues _buffers_of($call);
  return ($name eq 'writev' || $args->[3] == CURRENT_POSITION ? undef : $args->[3], $length);
}

1;
