# The part of clock faults that needs the launcher. disk-faults.pl receives all intercepted calls, and passes two kinds on to this module.
#
# After execve, a process has the kernel's clock functions (the vDSO) again. It is stopped before its first instruction and patched.
#
# A wait with an absolute deadline computes that deadline from the skewed clock, but the kernel compares it with the real clock. So the call is
# restarted with the real deadline. The program's own timespec must not change, because programs reuse it. Instead, a register is pointed to a
# copy, which requires ptrace. A thread is traced only during such a call, so signals reach it as usual.
package Agent::Clock;

use strict;
use warnings;
use List::Util qw(max);
use POSIX qw(SIGCHLD SIG_BLOCK WNOHANG);
use Agent::Files qw(read_file read_memory write_memory);
use Agent::Syscall qw(IS_ARM64 make_syscall open_descriptor);

use constant {
  PTRACE_DETACH            => 17,
  PTRACE_SYSCALL           => 24,
  PTRACE_GETREGSET         => 0x4204,
  PTRACE_SETREGSET         => 0x4205,
  PTRACE_SEIZE             => 0x4206,
  PTRACE_INTERRUPT         => 0x4207,
  PTRACE_O_TRACESYSGOOD    => 0x01,
  PTRACE_O_TRACEEXEC       => 0x10,
  NT_PRSTATUS              => 1,
  AT_SYSINFO_EHDR          => 33,
  CLOCK_PROCESS_CPUTIME_ID => 2,
  CLOCK_THREAD_CPUTIME_ID  => 3,
  WALL                     => 0x40000000,    # __WALL: waitpid also reports threads.
  ERESTARTNOINTR           => 513,           # The kernel restarts the call, invisibly to the program.
};

# The low byte of the wait status of a stopped thread, and the reasons for a stop in the bytes above it. See ptrace(2).
use constant { STATUS_STOPPED => 0x7f, SYSCALL_STOP => 0x85, EXEC_STOP => 0x405, INTERRUPT_STOP => 0x8005 };

use constant {
  NS_PER_S       => 1_000_000_000,
  RED_ZONE_BYTES => 128,                    # The bytes below the stack pointer that belong to the program.
  SKEW_BYTES     => 48,                     # The skews of both clocks, with which the first patch begins (machine-code/clock-x86-64.s).
  REGISTER_COUNT => IS_ARM64 ? 34 : 27,
  STACK_POINTER  => IS_ARM64 ? 31 : 19,
  # The filter passes a call with this in the upper half of its sixth argument, which none of these calls reads. See src/cluster/docker/launcher.ts.
  CORRECTED_MARK => 0x72616674 << 32,
};

my @argument_registers = IS_ARM64 ? (0 .. 5) : (14, 13, 12, 7, 9, 8);

# For each call, the index of the argument that points to the deadline, and the number of words before the deadline: a timer's interval.
my %deadline_layout = (futex => [3, 0], clock_nanosleep => [2, 0], timerfd_settime => [2, 2], timer_settime => [2, 2]);

# Blocks SIGCHLD. The result's `signalfd` becomes readable when a traced thread has stopped or exited.
sub new {
  my ($class) = @_;
  POSIX::sigprocmask(SIG_BLOCK, POSIX::SigSet->new(SIGCHLD));
  my $mask = pack 'Q', 1 << (SIGCHLD - 1);
  return bless {
    signalfd => open_descriptor('signalfd4', -1, $mask, length $mask, 0),
    patches  => [],    # The changes to the vDSO, each [offset, bytes].
    waits    => {},    # The waits that are being corrected, by thread.
    failure  => '',    # The first call that could not be corrected, and why.
  }, $class;
}

# Replaces the patches, if any are given, each as `OFFSET:HEX`. Returns the first call that could not be corrected.
sub configure {
  my ($self, @patches) = @_;
  $self->{patches} = [map { [$_->[0], pack 'H*', $_->[1]] } map { [split /:/] } @patches] if @patches;
  return $self->{failure};
}

# Handles an execve or a wait. Returns the errno to respond with, or nothing if the kernel should execute the call.
sub intercept {
  my ($self, $call) = @_;
  my $thread = $call->{thread};
  my $is_exec = $call->{name} =~ /^execve/;
  my $wait = $is_exec ? undef : $self->_corrected_wait($call);
  return if !$is_exec && !$wait;
  _ptrace(PTRACE_SEIZE, $thread, 0, PTRACE_O_TRACESYSGOOD | PTRACE_O_TRACEEXEC);
  return if $is_exec;
  # A thread whose execve has failed is still traced, so only this second request shows whether the thread can be traced.
  if (!_ptrace(PTRACE_INTERRUPT, $thread)) {
    $self->{failure} ||= "$call->{name} of a thread that cannot be traced" if read_file("/proc/$thread/stat") =~ /[)] [^ZX]/;
    return;
  }
  $self->{waits}{$thread} = $wait;
  return ERESTARTNOINTR;
}

# Converts a deadline on a skewed clock to the real clock. Returns its seconds and nanoseconds, or nothing if it needs no correction.
# `$skews` has three integers for the wall clock and three for the monotonic clock: an anchor time, an offset, and a drift in units of 2^-32.
sub real_deadline {
  my ($seconds, $ns, $skews) = @_;
  # These stay unchanged: values that the kernel rejects, the 0 that disarms a timer, and times so late that they mean "never".
  return if !defined $ns || $ns < 0 || $ns >= NS_PER_S || $seconds < 0 || $seconds + $ns == 0 || $seconds > 1 << 32;
  # Timer calls do not name their clock. But no machine has ten years of uptime, and no wall clock shows the 1970s.
  my ($anchor, $offset, $drift) = unpack $seconds > 3e8 ? 'q3' : 'x24 q3', $skews;
  return if $offset == 0 && $drift == 0;
  my $without_offset = $seconds * NS_PER_S + $ns - $offset;
  my $real = max(1, $without_offset - int(($without_offset - $anchor) * $drift / (2**32 + $drift)));
  use integer;
  return ($real / NS_PER_S, $real % NS_PER_S);
}

# Returns a wait with its real deadline, or nothing if it needs no correction. The skews are read from the process, so they are those that it has seen.
sub _corrected_wait {
  my ($self, $call) = @_;
  my ($thread, $name, $args) = @{$call}{qw(thread name args)};
  return if !@{ $self->{patches} } || $name eq 'clock_nanosleep' && _is_cpu_clock($args->[0]);
  my ($offset, $patch) = @{ $self->{patches}[0] };
  my $vdso = _vdso_address($thread) // return;
  my $installed = read_memory($thread, $vdso + $offset, length $patch);
  return if length $installed != length $patch || substr($installed, SKEW_BYTES) ne substr($patch, SKEW_BYTES);
  my ($argument, $skipped) = @{ $deadline_layout{$name} };
  my @words = unpack 'q*', read_memory($thread, $args->[$argument], 8 * ($skipped + 2));
  my @deadline = real_deadline(@words[$skipped, $skipped + 1], $installed) or return;
  splice @words, $skipped, 2, @deadline;
  return { name => $name, register => $argument_registers[$argument], pointer => $args->[$argument], timespec => pack 'q*', @words };
}

# CPU-time clocks are never skewed. Those of other processes and threads have negative IDs.
sub _is_cpu_clock {
  my ($id) = @_;
  return $id == CLOCK_PROCESS_CPUTIME_ID || $id == CLOCK_THREAD_CPUTIME_ID || $id & 1 << 31;
}

# Returns undef for a 32-bit program.
sub _vdso_address {
  my ($thread) = @_;
  my %auxiliary_vector = unpack 'Q*', read_file("/proc/$thread/auxv");
  return $auxiliary_vector{ +AT_SYSINFO_EHDR };
}

# Resumes all stopped threads. A corrected wait stops three times: when it is interrupted, when it is restarted, and when it returns.
sub resume_threads {
  my ($self) = @_;
  sysread $self->{signalfd}, my $signals, 1024;
  while ((my $thread = waitpid -1, WNOHANG | WALL) > 0) {
    my $status = ${^CHILD_ERROR_NATIVE};
    my $wait   = delete $self->{waits}{$thread};
    $self->_resume($thread, $status >> 8, $wait) if ($status & 0xff) == STATUS_STOPPED;
  }
  return;
}

sub _resume {
  my ($self, $thread, $reason, $wait) = @_;
  if ($wait && $wait->{saved_registers}) {
    # Programs rely on a system call preserving its argument registers.
    _update_registers($thread, $wait->{saved_registers});
  }
  elsif ($wait && ($reason == INTERRUPT_STOP || $reason == SYSCALL_STOP && $self->_redirect($thread, $wait))) {
    $self->{waits}{$thread} = $wait;
    return _ptrace(PTRACE_SYSCALL, $thread);
  }
  elsif ($reason == EXEC_STOP && defined(my $vdso = _vdso_address($thread))) {
    write_memory($thread, $vdso + $_->[0], $_->[1]) for @{ $self->{patches} };
  }
  # A thread that has stopped for a signal must still receive it. Its call is then intercepted again.
  return _ptrace(PTRACE_DETACH, $thread, 0, $reason < SYSCALL_STOP ? $reason : 0);
}

# Points the restarted call to the real deadline. Returns whether it has done so.
sub _redirect {
  my ($self, $thread, $wait) = @_;
  my @registers = _registers(PTRACE_GETREGSET, $thread) or return 0;
  my ($pointer, $mark) = ($wait->{register}, $argument_registers[5]);
  return 0 if $registers[$pointer] != $wait->{pointer};
  $wait->{saved_registers} = { map { $_ => $registers[$_] } $pointer, $mark };
  my $copy = $registers[STACK_POINTER] - RED_ZONE_BYTES - length $wait->{timespec};
  if (write_memory($thread, $copy, $wait->{timespec})) { $registers[$pointer] = $copy }
  else { $self->{failure} ||= "$wait->{name} of a thread whose stack is full" }
  $registers[$mark] = $registers[$mark] & 0xffffffff | CORRECTED_MARK;
  return scalar _registers(PTRACE_SETREGSET, $thread, @registers);
}

sub _update_registers {
  my ($thread, $value_by_index) = @_;
  my @registers = _registers(PTRACE_GETREGSET, $thread) or return;
  @registers[keys %{$value_by_index}] = values %{$value_by_index};
  _registers(PTRACE_SETREGSET, $thread, @registers);
  return;
}

# Reads or writes the registers of a stopped thread. Returns them, or nothing on error.
sub _registers {
  my ($request, $thread, @values) = @_;
  my $buffer = pack 'Q*', @values ? @values : (0) x REGISTER_COUNT;
  my $iovec  = pack 'PQ', $buffer, length $buffer;
  _ptrace($request, $thread, NT_PRSTATUS, $iovec) or return;
  my @registers = unpack 'Q*', $buffer;
  return @registers;
}

# Dies unless processes can be traced. Call it in a process of its own, whose exit releases the parent.
sub check_ptrace {
  _ptrace(PTRACE_SEIZE, getppid) or die "ptrace: $!\n";
  return;
}

sub _ptrace {
  my ($request, $thread, $address, $data) = @_;
  return make_syscall('ptrace', $request, $thread + 0, $address // 0, $data // 0) == 0;
}

1;
