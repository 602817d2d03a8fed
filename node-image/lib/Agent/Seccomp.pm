# Receives and responds to the system calls that the launcher's seccomp filter intercepts. See seccomp_unotify(2).
package Agent::Seccomp;

use strict;
use warnings;
use Agent::Syscall qw(make_syscall open_descriptor syscall_name);

use constant {
  PR_SET_NO_NEW_PRIVS              => 38,
  BPF_RET                          => 6,
  SECCOMP_SET_MODE_FILTER          => 1,
  SECCOMP_FILTER_FLAG_NEW_LISTENER => 8,
  SECCOMP_RET_ALLOW                => 0x7fff0000,
  SECCOMP_IOCTL_NOTIF_RECV         => 0xc0502100,
  SECCOMP_IOCTL_NOTIF_SEND         => 0xc0182101,
  SECCOMP_USER_NOTIF_FLAG_CONTINUE => 1,
  SIZEOF_SECCOMP_NOTIF             => 80,
};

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
  for my $process (grep { (readlink("$_/exe") // '') eq '/raft-chaos-launch' } glob '/proc/[0-9]*') {
    my ($link) = grep { (readlink($_) // '') =~ /seccomp/ } glob "$process/fd/*" or next;
    my ($pid, $descriptor) = $link =~ /(\d+)/g;
    my ($pidfd, $listener) = eval { _copy_descriptor($pid, $descriptor) };
    return bless { pid => $pid, pidfd => $pidfd, listener => $listener }, $class if $listener;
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

# Returns the next intercepted call, or nothing if it has been interrupted in the meantime.
sub receive {
  my ($self) = @_;
  my $notification = "\0" x SIZEOF_SECCOMP_NOTIF;
  ioctl $self->{listener}, SECCOMP_IOCTL_NOTIF_RECV, $notification or return;
  my ($id, $thread, undef, $number, undef, undef, @args) = unpack 'QLLlLQQ6', $notification;
  return { id => $id, thread => $thread, name => syscall_name($number), args => \@args };
}

# Completes a call without executing it. It fails with `$errno`, or succeeds if that is 0. Without an errno, the kernel executes the call.
sub respond {
  my ($self, $call, $errno) = @_;
  my $response = pack 'Qqll', $call->{id}, 0, defined $errno ? (-$errno, 0) : (0, SECCOMP_USER_NOTIF_FLAG_CONTINUE);
  # This fails if the process has exited, which is harmless.
  ioctl $self->{listener}, SECCOMP_IOCTL_NOTIF_SEND, $response;
  return;
}

1;
