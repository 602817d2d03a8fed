# The system calls of this processor by their names, from system-calls.txt.
use strict;
use warnings;
use POSIX ();

my (%numbers, %names);
sub is_arm64 { return (POSIX::uname())[4] eq 'aarch64' }

open my $table, '<', '/app/system-calls.txt' or die "system-calls.txt: $!\n";
for (grep { !/^#/ } <$table>) {
  my ($name, $number) = (split)[0, is_arm64() ? 2 : 1];
  ($numbers{$name}, $names{$number}) = ($number + 0, $name) if $number ne '-';
}

sub name_of_call { return $names{+shift} }

# Makes a system call. As with Perl's `syscall`, a string is passed as the address of its bytes.
sub system_call { my $number = $numbers{+shift}; return syscall $number, @_ }

1;
