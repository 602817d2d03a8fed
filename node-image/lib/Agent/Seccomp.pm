# Receives and responds to the system calls that the launcher's seccomp filter intercepts. See seccomp_unotify(2).
package Agent::Seccomp;

use strict;
use warnings;
use Agent::EventLoop qw(select_bits);
use Agent::Files qw(read_file);
use Agent::Syscall qw(make_syscall open_descriptor syscall_name syscall_number);

use constant {
  PR_SET_NO_NEW_PRIVS              => 38,
  BPF_RET                          => 6,
  SECCOMP_SET_MODE_FILTER          => 1,
  SECCOMP_FILTER_FLAG_NEW_LISTENER => 8,
  SECCOMP_RET_ALLOW                => 0x7fff0000,
  SECCOMP_IOCTL_NOTIF_RECV         => 0xc0502100,
  SECCOMP_IOCTL_NOTIF_SEND         => 0xc0182101,
  SECCOMP_IOCTL_NOTIF_SET_FLAGS    => 0x40082104,
  SYNC_WAKE_UP                     => 1,
  SECCOMP_USER_NOTIF_FLAG_CONTINUE => 1,
  EMPTY_NOTIFICATION               => "\0" x 80,
  FIRST_SENDS                      => 6,
};
# What follows a call's ID in the response that lets the kernel execute it.
use constant CONTINUE => pack 'qll', 0, 0, SECCOMP_USER_NOTIF_FLAG_CONTINUE;

my %may_send = map { syscall_number($_) => 1 } qw(write writev sendto sendmsg);

# Dies if the kernel lacks a feature that this module or the launcher needs. Like the launcher, it installs a filter with a listener,
# of which the kernel allows a process only one, including those that it inherits. This filter allows every call.
sub check_kernel {
  my $filter = pack 'SCCL', BPF_RET, 0, 0, SECCOMP_RET_ALLOW;
  make_syscall('prctl', PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
  if (make_syscall('seccomp', SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_NEW_LISTENER, pack 'S x6 P', 1, $filter) < 0) {
    die "containers already have a seccomp listener, as on WSL 2 with mirrored networking\n" if $!{EBUSY};
    die "seccomp user notifications: $!\n";
  }
  # Only access to another process is subject to the kernel's restrictions on ptrace.
  _copy_descriptor(getppid, 0);
  return;
}

# Takes the listener from a waiting launcher, which holds it until it executes the node's program. Returns nothing if no launcher is waiting.
# The result has the launcher's `pid`, a `pidfd` that becomes readable when that process exits, and the `listener` handle.
sub attach {
  my ($class) = @_;
  opendir my $proc, '/proc' or die "/proc: $!\n";
  for my $process (grep { (readlink("$_/exe") // '') eq '/raft-chaos-launch' } map { "/proc/$_" } join(' ', '', readdir $proc) =~ / (\d+)/g) {
    my ($link) = grep { (readlink($_) // '') =~ /seccomp/ } glob "$process/fd/*" or next;
    my ($pid, $descriptor) = $link =~ /(\d+)/g;
    my ($pidfd, $listener) = eval { _copy_descriptor($pid, $descriptor) };
    if ($listener) {
      # The caller and this process take turns, and waking another CPU for each turn costs more than the work. Before Linux 6.6, this fails harmlessly.
      ioctl $listener, SECCOMP_IOCTL_NOTIF_SET_FLAGS, SYNC_WAKE_UP;
      return bless { pid => $pid, pidfd => $pidfd, listener => $listener }, $class;
    }
    chomp(my $error = $@);
    die "$error\n" if !$!{ESRCH} && !$!{EBADF};
  }
  return;
}

# Returns a pidfd for a process, and a copy of one of its file descriptors.
sub _copy_descriptor {
  my ($pid, $descriptor) = @_;
  my $pidfd = open_descriptor('pidfd_open', $pid + 0, 0);
  return ($pidfd, open_descriptor('pidfd_getfd', fileno $pidfd, $descriptor + 0, 0));
}

# Returns a copy of the socket to which a call writes, or nothing if that has been closed.
sub socket_of {
  my ($self, $call) = @_;
  my ($pid) = read_file("/proc/$call->{thread}/status") =~ /^Tgid:\s*(\d+)/m or return;
  return eval { (_copy_descriptor($pid, $call->{args}[0]))[1] };
}

# Passes intercepted calls to `on_call`, until one of `handles` is readable or the array `timers` is not empty. A call must be waiting.
#
# Most calls write to a socket, which the filter cannot tell from a file. So writes to `ignored_paths` go on at once, except to standard output and error.
# That path calls no subroutine: Perl's own operations cost more than the kernel's work. While the hash `watches` is not empty, the first writes to
# each socket are passed on too, with their number in `nth_send`.
sub serve {
  my ($self, %options) = @_;
  my ($listener, $ignored_paths, $timers, $watches) = ($self->{listener}, @options{qw(ignored_paths timers watches)});
  my $send_counts = $self->{send_counts} //= {};
  my ($listener_bit, $all_bits) = map { select_bits($listener, @{$_}) } [], $options{handles};
  $listener_bit |= "\0" x length $all_bits;
  my ($buffer, $readable) = ('', $listener_bit);
  # Receiving fails if the call has been interrupted in the meantime.
  while ($readable eq $listener_bit && ioctl $listener, SECCOMP_IOCTL_NOTIF_RECV, $buffer = EMPTY_NOTIFICATION) {
    my ($id, $thread, $number, $descriptor) = unpack 'a8Lx4lx12Q', $buffer;
    my $link     = $may_send{$number} && $descriptor > 2 ? readlink("/proc/$thread/fd/$descriptor") // '' : undef;
    my $nth_send = defined $link && $link =~ $ignored_paths ? ++$send_counts->{$link} : 0;
    if ($nth_send > FIRST_SENDS || $nth_send && !%{$watches}) {
      ioctl $listener, SECCOMP_IOCTL_NOTIF_SEND, $buffer = $id . CONTINUE;
    }
    else {
      $options{on_call}->({ id => $id, thread => $thread, name => syscall_name($number), args => [unpack 'x32Q6', $buffer], nth_send => $nth_send });
    }
    last if @{$timers} || select($readable = $all_bits, undef, undef, undef) < 0;
  }
  return;
}

# Completes a call without executing it. It fails with `$errno`, or succeeds if that is 0. Without an errno, the kernel executes the call.
sub respond {
  my ($self, $call, $errno) = @_;
  my $response = $call->{id} . (defined $errno ? pack 'qll', 0, -$errno, 0 : CONTINUE);
  # This fails if the process has exited, which is harmless.
  ioctl $self->{listener}, SECCOMP_IOCTL_NOTIF_SEND, $response;
  return;
}

1;
