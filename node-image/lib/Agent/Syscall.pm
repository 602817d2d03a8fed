# Makes system calls by name, with the numbers for this processor from system-calls.txt.
package Agent::Syscall;

use strict;
use warnings;
use Exporter qw(import);
use File::Basename qw(dirname);
use POSIX ();
use Agent::Files qw(read_file);

our @EXPORT_OK = qw(IS_ARM64 make_syscall open_descriptor syscall_name syscall_number);

use constant IS_ARM64 => (POSIX::uname())[4] eq 'aarch64';

my (%number_by_name, %name_by_number);
my $table = read_file(dirname(__FILE__) . '/../../system-calls.txt') or die "system-calls.txt: $!\n";
for my $line (grep { !/^#/ } split /\n/, $table) {
  my ($name, $number) = (split ' ', $line)[0, IS_ARM64 ? 2 : 1];
  next if $number eq '-';
  $number_by_name{$name}   = $number + 0;
  $name_by_number{$number} = $name;
}

sub syscall_name {
  my ($number) = @_;
  return $name_by_number{$number};
}

sub syscall_number {
  my ($name) = @_;
  return $number_by_name{$name};
}

# As with Perl's `syscall`, a string is passed as a pointer. It points to a copy, so it cannot receive a result.
sub make_syscall {
  my ($name, @args) = @_;
  return syscall $number_by_name{$name}, @args;
}

# Makes a system call that returns a file descriptor, and returns a handle for it. Dies on error, with `$!` set.
sub open_descriptor {
  my ($name, @args) = @_;
  my $descriptor = make_syscall($name, @args);
  die "$name: $!\n" if $descriptor < 0;
  open my $handle, '<&=', $descriptor or die "$name: $!\n";
  return $handle;
}

1;
