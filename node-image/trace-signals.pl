#!/usr/bin/perl
# Pauses and kills processes with ptrace. Unlike a signal, that works on PID 1 from inside its namespace.
#
# Requests, one per line:
#   SIGSTOP PID   stops all threads of the process until this program exits
#   SIGKILL PID   makes the kernel kill the process when this program exits
#   exit
use strict;
use warnings;
use FindBin;
use lib "$FindBin::Bin/lib";
use IO::Handle;
use Time::HiRes qw(sleep);
use Agent::Files qw(read_file);
use Agent::Syscall qw(make_syscall);

use constant {
  PTRACE_SETOPTIONS => 0x4200,
  PTRACE_SEIZE      => 0x4206,
  PTRACE_INTERRUPT  => 0x4207,
  PTRACE_O_EXITKILL => 0x100000,
};

my %is_traced;

sub live_threads {
  my ($pid) = @_;
  return grep { is_alive($_) } map { m{(\d+)$} ? $1 + 0 : () } glob "/proc/$pid/task/*";
}

sub is_alive {
  my ($thread) = @_;
  return (read_file("/proc/$thread/status") // '') =~ /^State:\s+[^ZX\s]/m;
}

sub stop_process {
  my ($pid) = @_;
  # A thread may start another before it stops, so list them until no new one appears.
  while (my @threads = grep { !$is_traced{$_}++ } live_threads($pid)) {
    for my $thread (@threads) {
      if (make_syscall('ptrace', PTRACE_SEIZE, $thread, 0, 0) < 0) {
        my $error = "$!";
        die "ptrace of thread $thread: $error\n" if is_alive($thread);
      }
      make_syscall('ptrace', PTRACE_INTERRUPT, $thread, 0, 0);
    }
    sleep 0.002;
  }
  return;
}

# The option can be set only on a thread that has stopped. One is enough to kill the process.
sub kill_at_exit {
  my ($pid) = @_;
  while (my @threads = live_threads($pid)) {
    for my $thread (@threads) {
      return if make_syscall('ptrace', PTRACE_SETOPTIONS, $thread, 0, PTRACE_O_EXITKILL) == 0;
    }
    sleep 0.002;
  }
  return;
}

STDOUT->autoflush;
print "ready\n";
while (defined(my $line = STDIN->getline)) {
  my ($request, $pid) = split ' ', $line;
  last if $request eq 'exit';
  stop_process($pid);
  kill_at_exit($pid) if $request eq 'SIGKILL';
  print "ok\n";
}
