# Reads and writes parts of files and of other processes' memory.
package Agent::Files;

use strict;
use warnings;
use Exporter qw(import);
use Fcntl qw(SEEK_SET);

our @EXPORT_OK = qw(pread pwrite read_file read_memory write_memory);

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

sub read_memory {
  my ($thread, $address, $length) = @_;
  open my $memory, '<:raw', "/proc/$thread/mem" or return '';
  my $bytes = pread($memory, $address, $length);
  close $memory;
  return $bytes;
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
