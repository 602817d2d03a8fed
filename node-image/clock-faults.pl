# The part of wrong clocks that needs the launcher. disk-faults.pl, which gets all calls that the launcher hands over, passes two kinds on to here.
#
# A new program has the kernel's clock functions again. It is stopped before its first instruction, and gets the wrong ones.
#
# A wait until a point in time names that point by the wrong clock, and the kernel compares it with the true one. So the call is made again with the
# true point. The program's own copy must stay as it is, because programs use it again. Hence a register is pointed to another copy, which takes
# ptrace. A thread is traced only during such a call, so signals reach it as they always do.
use strict;
use warnings;
use POSIX qw(SIGCHLD SIG_BLOCK WNOHANG);

my ($detach, $to_next_call, $get_registers, $set_registers, $seize, $interrupt) = (17, 24, 0x4204 .. 0x4207);
# PTRACE_O_TRACESYSGOOD and PTRACE_O_TRACEEXEC, and the reasons for a stop that waitpid then tells.
my ($options, $at_call, $at_new_program, $interrupted) = (0x11, 0x85, 0x405, 0x8005);
# ERESTARTNOINTR: the kernel makes the call again, and the program sees nothing of it.
my $again = 513;
# The filter lets a call pass that has this in the upper half of its sixth argument, which none of these calls reads. See cluster/docker/launcher.ts.
my $corrected = 0x72616674 << 32;
# The places of the six arguments and of the stack pointer among the registers.
my @argument_registers = is_arm64() ? (0 .. 5) : (14, 13, 12, 7, 9, 8);
my $stack_register = is_arm64() ? 31 : 19;
# The argument that points to the time, and the number of words before the time: timers have their interval there.
my %times = (futex => [3, 0], clock_nanosleep => [2, 0], timerfd_settime => [2, 2], timer_settime => [2, 2]);

# The changes to the clock functions, each [place in the vDSO, bytes]. The first begins with the shifts (machine-code/clock-x86-64.s).
my @patch;
my $shifts_length = 48;
# The waits that are being corrected, by thread.
my %waits;
# The first call that could not be corrected, and why.
my $uncorrected = '';

# A handle that can be read when a traced thread has stopped or ended.
my $stops = do {
  POSIX::sigprocmask(SIG_BLOCK, POSIX::SigSet->new(SIGCHLD));
  my $signals = pack 'Q', 1 << SIGCHLD - 1;
  open my $handle, '<&=', system_call('signalfd4', -1, $signals, 8, 0) or die "signalfd: $!\n";
  $handle;
};
sub stops { return $stops }

# Takes a new patch as words `PLACE:HEX`, if there are any. Returns the first call that could not be corrected.
sub clocks_asked {
  @patch = map { my ($at, $hex) = split /:/; [$at, pack 'H*', $hex] } @_ if @_;
  return $uncorrected;
}

sub trace { my ($request, $thread, $address, $data) = @_; return system_call('ptrace', $request, $thread + 0, $address // 0, $data // 0) == 0 }

sub write_memory {
  my ($thread, $at, $bytes) = @_;
  open my $memory, '+<:raw', "/proc/$thread/mem" or return 0;
  sysseek $memory, $at, 0;
  return syswrite $memory, $bytes;
}

# The address of a thread's vDSO, which the kernel names as AT_SYSINFO_EHDR. Undefined for a program of 32 bits.
sub vdso_of { my %told = unpack 'Q*', slurp("/proc/$_[0]/auxv"); return $told{33} }

# Handles a call that starts a program or waits.
sub clock_call {
  my ($id, $thread, $call, $arguments) = @_;
  if ($call =~ /^execve/) { trace($seize, $thread, 0, $options); return answer($id, 0, 1) }
  my $wait = @patch && true_wait($thread, $call, $arguments) or return answer($id, 0, 1);
  # A thread whose execve has failed is still traced, so only the second request tells whether it can be.
  trace($seize, $thread, 0, $options);
  if (!trace($interrupt, $thread)) {
    $uncorrected ||= "$call of a thread that cannot be traced" if slurp("/proc/$thread/stat") =~ /\) [^ZX]/;
    return answer($id, 0, 1);
  }
  $waits{$thread} = $wait;
  answer($id, $again, 0);
}

# Returns the wait with its true time, or nothing if it needs no correction. The shifts are read from the process, so they are those that it has seen.
sub true_wait {
  my ($thread, $call, $arguments) = @_;
  # Clocks of processor time are never wrong. Their numbers are 2, 3, or negative.
  return if $call eq 'clock_nanosleep' && ($arguments->[0] == 2 || $arguments->[0] == 3 || $arguments->[0] & 1 << 31);
  my ($at, $code) = @{$patch[0]};
  my $found = memory($thread, (vdso_of($thread) // return) + $at, length $code);
  return if length $found != length $code || substr($found, $shifts_length) ne substr($code, $shifts_length);
  my ($argument, $before) = @{$times{$call}};
  my @words = unpack 'q*', memory($thread, $arguments->[$argument], 8 * $before + 16);
  my ($seconds, $ns) = @words[$before, $before + 1];
  # These stay as they are: what the kernel refuses, the 0 that stops a timer, and times so late that they mean "never".
  return if !defined $ns || $ns < 0 || $ns >= 1e9 || $seconds < 0 || $seconds + $ns == 0 || $seconds > 1 << 32;
  # Timers do not name their clock in the call. But no machine runs for ten years, and no wall clock shows the 1970s.
  my ($anchor, $offset, $gain) = unpack $seconds > 3e8 ? 'q3' : 'x24 q3', $found;
  return if $offset == 0 && $gain == 0;
  my $asked = $seconds * 1_000_000_000 + $ns - $offset;
  my $true = $asked - int(($asked - $anchor) * $gain / (2**32 + $gain));
  $true = 1 if $true < 1;
  { use integer; @words[$before, $before + 1] = ($true / 1_000_000_000, $true % 1_000_000_000) }
  return { call => $call, register => $argument_registers[$argument], given => $arguments->[$argument], time => pack 'q*', @words };
}

# Reads the registers of a stopped thread, or writes them if they are given.
sub registers {
  my ($thread, @new) = @_;
  my $bytes = pack 'Q*', @new ? @new : (0) x (is_arm64() ? 34 : 27);
  my $vector = pack 'PQ', $bytes, length $bytes;
  return trace(@new ? $set_registers : $get_registers, $thread, 1, $vector) ? unpack 'Q*', $bytes : ();
}

# At the start of the repeated call: points it to the true time. Returns whether it has done so.
sub redirect {
  my ($thread, $wait) = @_;
  my @registers = registers($thread) or return 0;
  return 0 if $registers[$wait->{register}] != $wait->{given};
  # The 128 bytes below the stack pointer belong to the program, and those below them to nobody.
  my $copy = $registers[$stack_register] - 128 - length $wait->{time};
  $uncorrected ||= "$wait->{call} of a thread whose stack is full" unless my $is_written = write_memory($thread, $copy, $wait->{time});
  my @changed = ($wait->{register}, $argument_registers[5]);
  $wait->{former} = { map { $_ => $registers[$_] } @changed };
  @registers[@changed] = ($is_written ? $copy : $wait->{given}, $registers[$changed[1]] & 0xffffffff | $corrected);
  return scalar registers($thread, @registers);
}

# At the end of the call: programs rely on it that a call keeps its registers.
sub restore {
  my ($thread, $former) = @_;
  my @registers = registers($thread) or return;
  @registers[keys %$former] = values %$former;
  registers($thread, @registers);
}

# Lets all threads go on that have stopped. A corrected wait stops three times: when it is interrupted, at its new start, and at its end.
sub threads_stopped {
  sysread $stops, my $signals, 1024;
  my $threads_too = 0x40000000;
  while ((my $thread = waitpid -1, WNOHANG | $threads_too) > 0) {
    my ($status, $wait) = (${^CHILD_ERROR_NATIVE}, delete $waits{$thread});
    next if ($status & 0xff) != 0x7f;
    my $why = $status >> 8;
    if ($wait && $wait->{former}) { restore($thread, $wait->{former}) }
    elsif ($wait && ($why == $interrupted || $why == $at_call && redirect($thread, $wait))) {
      $waits{$thread} = $wait;
      trace($to_next_call, $thread);
      next;
    }
    elsif ($why == $at_new_program && defined(my $vdso = vdso_of($thread))) { write_memory($thread, $vdso + $_->[0], $_->[1]) for @patch }
    # A thread that has stopped for a signal must still get it. Its call then comes here again.
    trace($detach, $thread, 0, $why < $at_call ? $why : 0);
  }
}

1;
