# Reads and writes parts of files and of other processes' memory.
package Agent::Files;

use strict;
use warnings;
use Exporter qw(import);
use Fcntl qw(SEEK_SET);
use POSIX ();

our @EXPORT_OK = qw(pread pwrite read_file read_memory read_part write_memory);

# Returns fewer bytes at the end of the file, and none on error.
sub pread {
  my ($handle, $offset, $length) = @_;
  sysseek $handle, $offset, SEEK_SET;
  my $bytes = '';
  sysread $handle, $bytes, $length;
  return $bytes;
}

sub pwrite {
  my ($handle, $offset, $bytes) = @_;
  sysseek $handle, $offset, SEEK_SET;
  return syswrite $handle, $bytes;
}

# Returns an empty string on error, because files in /proc disappear with their process.
sub read_file {
  my ($path) = @_;
  open my $file, '<', $path or return '';
  my $content = do { local $/ = undef; <$file> };
  close $file;
  return $content // '';
}

# Like `pread`, for a path. This runs for every write of the node, and a Perl handle would cost more than the reading.
sub read_part {
  my ($path, $offset, $length) = @_;
  my $descriptor = POSIX::open($path) // return '';
  POSIX::lseek($descriptor, $offset, SEEK_SET) if $offset;
  my $bytes = '';
  POSIX::read($descriptor, $bytes, $length);
  POSIX::close($descriptor);
  return $bytes;
}

sub read_memory {
  my ($thread, $address, $length) = @_;
  return read_part("/proc/$thread/mem", $address, $length);
}

# Returns false on error.
sub write_memory {
  my ($thread, $address, $bytes) = @_;
  open my $memory, '+<:raw', "/proc/$thread/mem" or return 0;
  my $written = pwrite($memory, $address, $bytes);
  close $memory;
  return $written;
}

1;
