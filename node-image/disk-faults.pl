#!/usr/bin/perl
# Makes the disk of a node slow, full or faulty, and takes back what the node had written and not synced. The agent of a pod runs this program, because
# Node.js has no ioctl. The launcher (machine-code/launch-x86-64.s) has told the kernel to ask here before the node's calls to its disk. If this program
# ended, those calls would fail, so the pod ends with it.
#
# Standard input, one request a line, which is answered with one line:
#   rules RULE ...  replaces all rules: `full`; `error:RATIO:KINDS`; `slow:KINDS:DELAY`, with a DELAY as in delays.pl. KINDS are joined by `+`.
#   stop NUMBER     lets the calls wait from this one on, counted from 1. 0 lets all pass again.
#   halt            lets all calls wait from now on, because the power is about to go.
#   rest            undoes all faults, and lets calls pass unrecorded until the next `rules`.
#   lose            after the end of the node: undoes all writes that were not synced, but may leave some sectors of one.
#   flip SHARE BIT  flips a bit in the file that the node has synced, or else written, most often. A share of 0 is its start, 1 its end. Prints the byte and the path.
#   flip-back BYTE BIT PATH
#   clocks PATCH    see clock-faults.pl.
#   counts          prints the counts below, whether the calls are stopped, and the call at which they were.
use strict;
use warnings;
use Fcntl;
use Time::HiRes qw(time);
require "/app/$_.pl" for qw(delays system-calls clock-faults);

# The trace is the harness's own record of the node.
my $no_disk = qr{^(?!/)|^/(?:proc|sys|dev|memfd:)|^/data/trace\.jsonl$};
my ($enospc, $eio) = (28, 5);
my %kinds = (
  (map { $_ => 'write' } qw(write pwrite64 writev fallocate pwritev copy_file_range pwritev2)),
  (map { $_ => 'fdatasync' } qw(msync fsync fdatasync sync syncfs)),
  (map { $_ => 'truncate' } qw(truncate ftruncate)),
  (map { $_ => 'rename' } qw(rename renameat renameat2)),
  (map { $_ => 'remove' } qw(unlink unlinkat)),
);
# Calls that name their file have the address of the name in this argument. All others have the number of a descriptor in the first, or in the third.
my %named = (truncate => 0, rename => 1, renameat => 3, renameat2 => 3, unlink => 0, unlinkat => 1);
my %count = map { $_ => 0 } my @counted = qw(operations enospc eio slowed slowed_s sound_syncs sound_syncs_s lost torn refused_in_life);
# The files with writes that were not synced, by device and inode. Each write is [place, length, the bytes that it replaced, the size of the file before].
my %files;
# The files to which the node has written, by device and inode: [handle, number of writes, number of syncs]. The handle reaches the file also when the node does not run.
my %written;
# The flipped bits, by the bit and what `flip` has printed: [handle, byte, bit, the place of the bytes around it, these bytes].
my %flipped;
my ($listener, $former_listener, $program, $program_end, $disk, @rules, @late, @stopped, $left, $stopped_at, $rests);
$| = 1;

sub slurp { open my $file, '<', shift or return ''; local $/; return <$file> // '' }

sub memory {
  my ($thread, $at, $length) = @_;
  open my $memory, '<:raw', "/proc/$thread/mem" or return '';
  sysseek $memory, $at, 0;
  my $bytes = '';
  sysread $memory, $bytes, $length;
  return $bytes;
}

# Returns a handle that becomes readable when the process ends, and a copy of one of its descriptors.
sub descriptor_of {
  my ($process, $number) = @_;
  my $opened = system_call('pidfd_open', $process + 0, 0);
  $opened >= 0 && open my $end, '<&=', $opened or die "pidfd_open: $!\n";
  my $taken = system_call('pidfd_getfd', $opened, $number + 0, 0);
  $taken >= 0 && open my $copy, '<&=', $taken or die "pidfd_getfd: $!\n";
  return ($end, $copy);
}

# Takes the listener from a launcher that waits. It is a descriptor of that process until it becomes the node's program.
sub find_listener {
  for my $process (grep { (readlink "$_/exe" // '') eq '/raft-chaos-launch' } glob '/proc/[0-9]*') {
    my ($link) = grep { (readlink // '') =~ /seccomp/ } glob "$process/fd/*" or next;
    ($program) = $process =~ /(\d+)/;
    eval { ($program_end, $listener) = descriptor_of($program, $link =~ /(\d+)$/) } or do { next if $!{ESRCH} || $!{EBADF}; die $@ };
    $count{refused_in_life} = 0;
    ($left, $stopped_at) = ();
    # After an upgrade the node has another container, with copies of its files.
    my $root = (stat "/proc/$program/root/")[0];
    %files = %written = () if $root != ($disk // $root);
    $disk = $root;
    return;
  }
}

# Answers a call: it fails with `$error`, or succeeds without being made, or `$goes_on`. If the process has ended, nobody listens.
sub answer { my ($id, $error, $goes_on) = @_; my $answer = pack 'Qqll', $id, 0, -$error, $goes_on; ioctl $listener, 0xC0182101, $answer }

sub arrived {
  my $request = "\0" x 80;
  # A call may have ended while it was on its way.
  ioctl $listener, 0xC0502100, $request or return;
  my ($id, $thread, undef, $number, undef, undef, @arguments) = unpack 'QLLlLQQ6', $request;
  my $call = name_of_call($number);
  my $kind = $kinds{$call} or return clock_call($id, $thread, $call, \@arguments);
  return answer($id, 0, 1) if $rests;
  my ($path, $link);
  if (defined $named{$call}) { ($path) = memory($thread, $arguments[$named{$call}], 4096) =~ /^([^\0]*)/; $path = "/$path" if $path !~ m{^/} }
  elsif ($call eq 'sync' || $call eq 'syncfs') { $path = '/' }
  elsif ($call eq 'msync') { ($path, $link) = mapped($thread, $arguments[0]) }
  else { $link = "/proc/$thread/fd/" . $arguments[$call eq 'copy_file_range' ? 2 : 0]; $path = readlink $link }
  return answer($id, 0, 1) if !defined $path || $path =~ $no_disk;

  $count{operations}++;
  $stopped_at //= "$kind of $path" if $left && --$left == 0;
  if (defined $stopped_at) { push @stopped, $id; return }

  my $write = $kind eq 'write' || $call eq 'ftruncate' ? change_of($thread, $link, $call, \@arguments) : undef;
  my @all = ($kind eq 'fdatasync' && $link && -d $link ? 'sync-directory' : $kind, $write && $write->{synced} ? 'fdatasync' : ());
  my ($delay, $error) = (0, 0);
  for (@rules) {
    my ($what, @more) = split /:/, $_, 3;
    if ($what eq 'full') { $error ||= $enospc if $write && $write->{at} + $write->{length} > $write->{size}; next }
    my ($ratio, $affected) = $what eq 'error' ? @more : (1, $more[0]);
    next unless grep { my $one = $_; grep { $_ eq $one } split /\+/, $affected } @all;
    if ($what eq 'slow') { $delay += drawn($more[1]) }
    elsif (rand() < $ratio) { $error ||= $eio }
  }
  my $began = time;
  my $finish = sub {
    if ($error) { $count{$error == $eio ? 'eio' : 'enospc'}++; $count{refused_in_life}++; answer($id, $error, 0) }
    elsif ($write) { keep($write, $link); answer($id, 0, 1) }
    elsif ($kind eq 'fdatasync') { answer($id, sync_now($call, $link)) }
    else { answer($id, 0, 1) }
    if ($delay) { $count{slowed}++; $count{slowed_s} += time - $began }
    elsif ($kind eq 'fdatasync' && !$error) { $count{sound_syncs}++; $count{sound_syncs_s} += time - $began }
  };
  $delay ? push @late, [$began + $delay, $finish] : $finish->();
}

# The file that is mapped at an address, as [path, link to it].
sub mapped {
  my ($thread, $address) = @_;
  for (split /\n/, slurp("/proc/$thread/maps")) {
    my ($from, $to, $path) = /^(\w+)-(\w+) \S+ \S+ \S+ \S+ +(.*)/ or next;
    return ($path, "/proc/$thread/root$path") if hex $from <= $address && $address < hex $to;
  }
  return;
}

# What a write or truncation will replace.
sub change_of {
  my ($thread, $link, $call, $arguments) = @_;
  my @found = stat $link;
  return unless @found && -f _;
  my ($position, $flags) = slurp("/proc/$thread/fdinfo/" . $arguments->[$call eq 'copy_file_range' ? 2 : 0]) =~ /pos:\s*(\d+)\s+flags:\s*(\d+)/ or return;
  $flags = oct $flags;
  my ($at, $length, $size) = ($position, $arguments->[2], $found[7]);
  if ($call eq 'ftruncate') { ($at, $length) = ($arguments->[1], 0) }
  elsif ($call eq 'fallocate') { ($at, $length) = @$arguments[2, 3] }
  elsif ($call eq 'copy_file_range') { $at = unpack 'Q', memory($thread, $arguments->[3], 8) if $arguments->[3]; $length = $arguments->[4] }
  elsif ($call ne 'write' && $call ne 'pwrite64') {
    my @parts = unpack 'Q*', memory($thread, $arguments->[1], 16 * $arguments->[2]);
    $length = 0;
    $length += $parts[2 * $_ + 1] for 0 .. @parts / 2 - 1;
  }
  $at = $arguments->[3] if $call eq 'pwrite64' || $call eq 'pwritev' || $call eq 'pwritev2' && $arguments->[3] != ~0;
  $at = $size if $flags & O_APPEND && $kinds{$call} eq 'write' && $call ne 'fallocate';
  my $synced = $flags & O_DSYNC || $call eq 'pwritev2' && $arguments->[5] & 6;    # RWF_DSYNC and RWF_SYNC
  return { file => "$found[0]:$found[1]", at => $at, length => $length, size => $size, synced => $synced, cut => $call eq 'ftruncate', allots => $call eq 'fallocate' };
}

sub keep {
  my ($write, $link) = @_;
  my ($at, $length, $size) = @$write{qw(at length size)};
  my $written = $written{$write->{file}} // do { sysopen my $handle, $link, O_RDWR or return; $written{$write->{file}} = [$handle, 0, 0] };
  $written->[1]++ unless $write->{cut} || $write->{allots};
  $written->[2]++ if $write->{synced};
  # A write that is synced itself makes the whole file durable here, which a disk may do. So nothing durable is ever taken back.
  return delete $files{$write->{file}} if $write->{synced};
  my $file = $files{$write->{file}} //= { handle => $written->[0], writes => [] };
  my $replaced = '';
  my $end = $write->{cut} || $at + $length > $size ? $size : $at + $length;
  if ($end > $at) { sysseek $file->{handle}, $at, 0; sysread $file->{handle}, $replaced, $end - $at }
  push @{$file->{writes}}, [$at, $length, $replaced, $size];
}

# Makes a sync in place of the node, so that its end is known. Returns the error, and whether the node has to make the call itself.
sub sync_now {
  my ($call, $link) = @_;
  if ($call eq 'sync' || $call eq 'syncfs') { %files = (); return (0, 1) }
  my @found = stat $link;
  if ($call eq 'msync' || !-f _) { delete $files{"$found[0]:$found[1]"} if @found; return (0, 1) }
  # A power cut would take nothing from this file. After a crash PostgreSQL syncs a thousand such files, and each sync makes the real disk wait.
  return (0, 0) unless $files{"$found[0]:$found[1]"};
  $written{"$found[0]:$found[1]"}[2]++;
  sysopen my $file, $link, O_RDONLY or return (0, 1);
  return ($! + 0, 0) if system_call($call, fileno $file) != 0;
  delete $files{"$found[0]:$found[1]"};
  return (0, 0);
}

sub lose {
  for my $file (values %files) {
    my ($handle, @writes) = ($file->{handle}, @{$file->{writes}});
    # The disk writes sectors of 512 bytes, and may have come to the middle of the first write.
    my ($first, $length) = @{$writes[0]};
    my $kept = int(($first + rand(2 * $length)) / 512) * 512 - $first;
    my $torn = '';
    if ($kept > 0 && $kept < $length) { sysseek $handle, $first, 0; sysread $handle, $torn, $kept }
    for (reverse @writes) {
      my ($at, undef, $replaced, $size) = @$_;
      if (length $replaced) { sysseek $handle, $at, 0; syswrite $handle, $replaced }
      truncate $handle, $size;
    }
    if (length $torn) { sysseek $handle, $first, 0; syswrite $handle, $torn; $count{torn}++ }
    $count{lost} += @writes - (length $torn ? 1 : 0);
  }
  %files = ();
}

# The present name of an open file.
sub name_of { return readlink '/proc/self/fd/' . fileno shift }

sub flip {
  my ($handle, $byte, $bit) = @_;
  sysseek $handle, $byte, 0;
  sysread $handle, my $old, 1 or return;
  sysseek $handle, $byte, 0;
  syswrite $handle, chr(ord($old) ^ 1 << $bit);
}

sub bytes_at { my ($handle, $at, $length) = @_; sysseek $handle, $at, 0; sysread($handle, my $bytes, $length); return $bytes // '' }

# The size of a file without the zeros at its end. Databases allocate their logs in advance.
sub used_size {
  my $handle = shift;
  for (my $at = int((-s $handle) / 65536) * 65536; $at >= 0; $at -= 65536) {
    my $block = bytes_at($handle, $at, 65536);
    return $at + $+[0] if $block ne "\0" x length $block and $block =~ /^.*[^\0]/s;
  }
  return 0;
}

# Flips a bit back, unless the node has written something else to its place. That would be new damage, which nothing would undo.
sub flip_back {
  my ($handle, $byte, $bit, $from, $around) = @{delete $flipped{+shift} // return};
  flip($handle, $byte, $bit) if bytes_at($handle, $from, length $around) eq $around;
}

sub asked {
  my ($request, @words) = split ' ', shift;
  return print clocks_asked(@words), "\n" if $request eq 'clocks';
  if ($request eq 'flip') {
    # A file without a name was deleted.
    my ($most) = sort { $b->[2] <=> $a->[2] || $b->[1] <=> $a->[1] } grep { (stat $_->[0])[3] && -s _ } values %written;
    my $size = $most && used_size($most->[0]) or return print "\n";
    my ($handle, $byte, $bit) = ($most->[0], int($words[0] * ($size - 1)), $words[1]);
    my ($place, $from) = ("$byte " . name_of($handle), $byte < 16 ? 0 : $byte - 16);
    flip($handle, $byte, $bit);
    $flipped{"$bit $place"} = [$handle, $byte, $bit, $from, bytes_at($handle, $from, $byte + 16 < $size ? 32 : $size - $from)];
    return print "$place\n";
  }
  if ($request eq 'flip-back') { my ($byte, $bit, @path) = @words; flip_back("$bit $byte @path") }
  if ($request eq 'rest') {
    flip_back($_) for keys %flipped;
    $_->[1]->() for splice @late;
    answer($_, 0, 1) for splice @stopped;
    %count = map { $_ => 0 } @counted;
    ($rests, $left, $stopped_at, @rules, %files, %written) = (1);
  }
  elsif ($request eq 'halt') { $stopped_at //= 'the end of the power' }
  elsif ($request eq 'rules') {
    ($rests, @rules) = (0, @words);
    # Delayed calls are due as soon as the disk is no longer slow, so that the fault does not outlast its healing.
    unless (grep { /^slow:/ } @rules) { $_->[0] = 0 for @late }
  }
  elsif ($request eq 'stop') { ($left, $stopped_at) = ($words[0], undef); answer($_, 0, 1) for splice @stopped }
  elsif ($request eq 'lose') { lose() }
  print join(' ', $request eq 'counts' ? (@count{@counted}, $stopped_at // '') : 'done'), "\n";
}

# A kernel that lacks something must be known before the node starts, whose launcher could only end without a word.
my ($is_available, $notification) = (2, pack 'L', 0x7fc00000);
system_call('seccomp', $is_available, 0, $notification) == 0 or die "seccomp user notifications: $!\n";
descriptor_of($$, 0);
print "ready\n";
my $typed = '';
while (1) {
  if (!defined $listener) { find_listener() }
  my @due = grep { $_->[0] <= time } @late;
  if (@due) { my %is_due = map { $_ => 1 } @due; @late = grep { !$is_due{$_} } @late; $_->[1]->() for @due }
  my $ready = '';
  vec($ready, fileno $_, 1) = 1 for \*STDIN, stops(), defined $listener ? ($listener, $program_end) : ();
  my $wait = defined $listener ? undef : 0.01;
  for (@late) { my $left = $_->[0] - time; $left = 0 if $left < 0; $wait = $left if !defined $wait || $left < $wait }
  select($ready, undef, undef, $wait) > 0 or next;
  if (vec $ready, fileno STDIN, 1) {
    sysread STDIN, $typed, 65536, length $typed or last;
    asked($1) while $typed =~ s/^(.*)\n//;
  }
  threads_stopped() if vec $ready, fileno stops(), 1;
  next if !defined $listener;
  # The listener itself does not show the end of the program while a child that nobody has waited for is left, except on the latest kernels.
  # It is kept open, or the calls of children that are about to be killed would fail, and they would report a broken disk.
  if (vec $ready, fileno $program_end, 1) { ($former_listener, $listener) = $listener; @late = @stopped = () }
  elsif (vec $ready, fileno $listener, 1) { arrived() }
}
