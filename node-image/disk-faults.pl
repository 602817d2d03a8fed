#!/usr/bin/perl
# Makes a node's disk slow, full or faulty, and rolls back unsynced writes after a power loss. The pod's agent runs this program, because Node.js has
# no ioctl. The launcher (machine-code/launch-x86-64.s) installs a seccomp filter that sends the node's disk calls here. If this program exited, those
# calls would fail, so the pod exits with it.
#
# The only argument is a regular expression for the paths that all faults spare. See src/base/harness-files.ts.
#
# Each line of standard input is a request, and gets a one-line response:
#   rules RULE ...           replaces all rules. See Agent::DiskRules.
#   stop NUMBER              blocks the call with this number, counted from 1, and all later ones. 0 unblocks them.
#   watch ID PEERS [POINT]   records events, or holds the calls that cause them, of the node or of one thread, from a breakpoint on. See Agent::Watch.
#   events ID                prints that watch's new events, separated by tabs.
#   unwatch ID               ends the watch, and lets the calls go on that it has held.
#   halt                     blocks all further calls, because the power is about to fail.
#   rest                     removes all faults, and lets calls pass unrecorded until the next `rules`.
#   lose data|all            rolls back unsynced writes, but may leave a torn one. The node must have exited. `data` spares the image's own files,
#                            and prints their paths, separated by tabs. See Agent::DataFiles.
#   discarded                prints what was rolled back since the last such request, as `OPERATION COUNT PATH`, separated by tabs.
#   lost                     prints the writes that were rolled back so far, separated by tabs. See Agent::LostWrites.
#   flip FRACTION BIT        flips a bit in the file that the node has synced, or else written, most often. Prints the offset and the path.
#   flip-back OFFSET BIT PATH
#   clocks PATCH ...         see Agent::Clock.
#   counts                   prints the counters, followed by the call at which blocking began, if any.
use strict;
use warnings;
use Errno qw(EIO);
use Fcntl qw(O_RDWR);
use FindBin;
use IO::Handle;
use List::Util qw(min none);
use Time::HiRes qw(time);
use lib "$FindBin::Bin/lib";
use Agent::BitFlip;
use Agent::Clock;
use Agent::DataFiles qw(is_in_data_directory spared_files);
use Agent::DiskCall qw(data_of event_names file_of is_output kind_of lines_of write_of);
use Agent::DiskRules qw(apply_rules);
use Agent::EventLoop qw(serve_requests wait_readable);
use Agent::LostWrites;
use Agent::Seccomp;
use Agent::Send qw(describe_send);
use Agent::Syscall qw(make_syscall);
use Agent::UndoLog;
use Agent::Watch;

use constant LAUNCHER_POLL_S => 0.025;

# Paths that are not on the node's disk: pipes and sockets, virtual files, and the harness's own files.
my $harness_files = shift // die "usage: disk-faults.pl HARNESS_FILES\n";
my $not_on_disk   = qr{ ^(?: (?!/) | /(?:proc|sys|dev|memfd:) ) | $harness_files }x;

my @counter_names = qw(operations enospc eio slowed slowed_s normal_syncs normal_syncs_s failed_since_start);
my %counters      = map { $_ => 0 } @counter_names;

my $clock    = Agent::Clock->new;
my $undo_log = Agent::UndoLog->new;
my $losses   = Agent::LostWrites->new;
# The next response to `discarded`.
my @discarded;
# The file that the node has synced last, and the time of that sync.
my ($last_synced_file, $last_sync_time) = ('');
# All writes since that sync share this hash, in which the next sync stores its time.
my $next_sync = {};
# The files that the node has written, by device and inode, each as { handle, path, is_data, writes, syncs }. The handle also works while the node is down.
my %written_files;
# The flipped bits, by `BIT OFFSET PATH`.
my %bit_flips;
# The seccomp listeners of the running node, if any, and of its previous process.
my ($seccomp, $previous_seccomp);
my $root_device;
my (@rules, $is_idle);
# The delayed calls, each as { due, finish }.
my @delayed;
my (@blocked, $calls_until_block, $blocked_at);
# The watches by ID, and the calls that wait because one has reached its breakpoint.
my (%watches, @held);

sub attach_to_launcher {
  $seccomp = Agent::Seccomp->attach or return;
  $counters{failed_since_start} = 0;
  ($calls_until_block, $blocked_at) = ();
  # After an upgrade the node has another container, with copies of its files.
  my $device = (stat "/proc/$seccomp->{pid}/root/")[0];
  forget_files() if $device != ($root_device // $device);
  $root_device = $device;
  return;
}

sub forget_files {
  $undo_log->clear;
  %written_files = ();
  return;
}

sub handle_call {
  my ($call) = @_;
  return handle_send($call) if $call->{nth_send};
  my $kind = kind_of($call) or return $seccomp->respond($call, $clock->intercept($call));
  return $seccomp->respond($call) if $is_idle;
  return handle_output($call)     if is_output($call);
  my ($path, $link) = file_of($call);
  return $seccomp->respond($call) if !defined $path || $path =~ $not_on_disk;
  $undo_log->mark_syncing(join ':', (stat $link)[0, 1]) if $kind eq 'fdatasync' && $link;
  return if %watches && hold($call, map { "$_ $path" } event_names($kind, $link));

  $counters{operations}++;
  $blocked_at //= "$kind of $path" if $calls_until_block && --$calls_until_block == 0;
  if (defined $blocked_at) { push @blocked, $call }
  else                     { inject_faults($call, $kind, $link) }
  return;
}

sub handle_send {
  my ($call) = @_;
  my $event = %watches && !$call->{events} && describe_send($call->{nth_send}, $seccomp->socket_of($call));
  return if ($event || $call->{events}) && hold($call, $event);
  $seccomp->respond($call);
  return notify_watches('after', $call);
}

# Disk faults never affect a node's output.
sub handle_output {
  my ($call) = @_;
  return if %watches && hold($call, map { "log $_" } lines_of($call));
  $seccomp->respond($call);
  return notify_watches('after', $call);
}

# Shows a call's events to the watches. Holds the call and returns true if its thread is then at a breakpoint.
sub hold {
  my ($call, @events) = @_;
  if (!$call->{events}) {
    $call->{events} = [map { tr/\t\r\n/ /r } @events];
    notify_watches('before', $call);
  }
  return 0 if none { $_->holds($call->{thread}) } values %watches;
  return push @held, $call;
}

sub notify_watches {
  my ($when, $call) = @_;
  for my $watch (values %watches) {
    $watch->observe($when, $_, $call->{thread}) for @{ $call->{events} // [] };
  }
  return;
}

sub start_watch {
  my ($id, @arguments) = @_;
  my $watch = $watches{$id} = Agent::Watch->new(@arguments);
  # The held calls have yet to happen.
  for my $call (@held) {
    $watch->observe('before', $_, $call->{thread}) for @{ $call->{events} };
  }
  return 'done';
}

sub end_watches {
  my @ids = @_;
  delete @watches{@ids};
  handle_call($_) for splice @held;
  return 'done';
}

sub inject_faults {
  my ($call, $kind, $link) = @_;
  my $write = write_of($call, $link);
  @{$call}{qw(link write is_sync start)} = ($link, $write, $kind eq 'fdatasync', time);
  return finish_call($call) if !@rules;
  my @kinds = ($call->{is_sync} && $link && -d $link ? 'sync-directory' : $kind, $write && $write->{is_synced} ? 'fdatasync' : ());
  my ($delay, $errno) = apply_rules(\@rules, \@kinds, $write);
  # Counted at once, because a delayed call may outlast the fault.
  $counters{ $errno == EIO ? 'eio' : 'enospc' }++ if $errno;
  return finish_call($call, $errno) if !$delay;
  push @delayed, { due => $call->{start} + $delay, finish => sub { finish_call($call, $errno, $delay) } };
  return;
}

sub finish_call {
  my ($call, $errno, $delay)   = @_;
  my ($link, $write, $is_sync) = @{$call}{qw(link write is_sync)};
  if ($errno) {
    $counters{failed_since_start}++;
    $undo_log->mark_sync_failed(join(':', (stat $link)[0, 1]), time) if $is_sync && $link;
    $seccomp->respond($call, $errno);
  }
  else {
    record_write($call, $write, $link) if $write;
    $seccomp->respond($call, $is_sync ? perform_sync($call->{name}, $link) : ());
  }
  notify_watches('after', $call) if %watches;
  my $counter = $delay ? 'slowed' : $is_sync && !$errno && 'normal_syncs' or return;
  $counters{$counter}++;
  $counters{"${counter}_s"} += time - $call->{start};
  return;
}

sub record_write {
  my ($call, $write, $link) = @_;
  if (!$written_files{ $write->{file} }) {
    sysopen my $handle, $link, O_RDWR or return;
    $written_files{ $write->{file} } = { handle => $handle, path => readlink($link) // '', is_data => is_in_data_directory($link), writes => 0, syncs => 0 };
  }
  my $file = $written_files{ $write->{file} };
  $file->{writes}++ if $write->{has_data};
  $file->{syncs}++  if $write->{is_synced};
  record_sync($write->{file}) if $write->{is_synced};
  # The undo log reads the bytes that a write overwrites.
  $losses->before_own_read($file->{handle}) if $write->{offset} < $write->{size};
  my $other_sync_time = $last_synced_file eq $write->{file} ? undef : $last_sync_time;
  my $can_be_lost     = $write->{has_data} && !$write->{is_synced};
  my @notes           = $can_be_lost ? (time => time, data => data_of($call), other_sync_time => $other_sync_time, next_sync => $next_sync) : ();
  return $undo_log->add($file->{handle}, $write, @notes);
}

sub record_sync {
  my ($file) = @_;
  ($last_synced_file, $last_sync_time) = ($file, time);
  $next_sync->{time} = $last_sync_time;
  $next_sync = {};
  return;
}

# Syncs a file on behalf of the node, so that the moment of completion is known. Returns the errno, or nothing if the node must make the call itself.
sub perform_sync {
  my ($name, $link) = @_;
  return $undo_log->clear if $name eq 'sync' || $name eq 'syncfs';
  my ($device, $inode) = stat $link or return;
  my $file = "$device:$inode";
  return $undo_log->mark_synced($file) if $name eq 'msync' || !-f _;
  # A power loss would not affect a clean file. After a crash PostgreSQL syncs a thousand of them, and each sync would wait for the real disk.
  return 0 if !$undo_log->is_dirty($file);
  $written_files{$file}{syncs}++;
  if (make_syscall($name, fileno $written_files{$file}{handle}) != 0) {
    my $errno = $! + 0;
    $undo_log->mark_sync_failed($file, time);
    return $errno;
  }
  $undo_log->mark_synced($file);
  record_sync($file);
  return 0;
}

sub finish_due_calls {
  my $now = time;
  my @due = grep { $_->{due} <= $now } @delayed or return;
  @delayed = grep { $_->{due} > $now } @delayed;
  $_->{finish}->() for @due;
  return;
}

sub set_rules {
  @rules   = @_;
  $is_idle = 0;
  # Delayed calls are due as soon as the disk is no longer slow, so that the fault does not outlast its healing.
  if (none { /^slow:/ } @rules) { $_->{due} = 0 for @delayed }
  return 'done';
}

sub block_from {
  my ($number) = @_;
  ($calls_until_block, $blocked_at) = ($number, undef);
  $seccomp->respond($_) for splice @blocked;
  return 'done';
}

sub block_all {
  $blocked_at //= 'the end of the power';
  return 'done';
}

sub become_idle {
  end_watches(keys %watches);
  $_->restore for delete @bit_flips{ keys %bit_flips };
  $_->{finish}->() for splice @delayed;
  block_from(0);
  forget_files();
  %counters = map { $_ => 0 } @counter_names;
  @rules    = @discarded = ();
  $losses   = Agent::LostWrites->new;
  $is_idle  = 1;
  return 'done';
}

sub lose_unsynced_writes {
  my ($scope) = @_;
  my @spared = grep { $undo_log->is_dirty($_) } $scope eq 'all' ? () : spared_files(\%written_files);
  $undo_log->mark_synced($_) for @spared;
  $losses->add_cut(time, $undo_log->logs);
  push @discarded, sort map { describe_rollback($_) } $undo_log->roll_back;
  $losses->finish_cut;
  return join "\t", sort map { $written_files{$_}{path} =~ tr/\t\n/ /r } @spared;
}

# Nobody can miss the writes to a deleted file, whose link count is 0.
sub describe_rollback {
  my ($rollback) = @_;
  my ($handle, $counts) = @{$rollback}{qw(handle counts)};
  return if !(stat $handle)[3];
  my $path = readlink('/proc/self/fd/' . fileno $handle) =~ tr/\t\r\n/ /r;
  return map { "$_ $counts->{$_} $path" } keys %{$counts};
}

sub flip_bit {
  my ($fraction, $bit) = @_;
  # A file with a link count of 0 has been deleted.
  my @files     = grep { (stat $_->{handle})[3] && -s _ } values %written_files;
  my ($busiest) = sort { $b->{syncs} <=> $a->{syncs} || $b->{writes} <=> $a->{writes} } @files or return '';
  my $flip      = Agent::BitFlip->inject($busiest->{handle}, $fraction, $bit) or return '';
  my $location  = "$flip->{offset} " . readlink('/proc/self/fd/' . fileno $busiest->{handle});
  $bit_flips{"$bit $location"} = $flip;
  return $location;
}

sub restore_bit {
  my ($offset, $bit, @path) = @_;
  my $flip = delete $bit_flips{"$bit $offset @path"};
  $flip->restore if $flip;
  return 'done';
}

my %handlers = (
  'rules'     => \&set_rules,
  'stop'      => \&block_from,
  'watch'     => \&start_watch,
  'events'    => sub { join "\t", map { $_->take_events } $watches{ $_[0] } // () },
  'unwatch'   => \&end_watches,
  'halt'      => \&block_all,
  'rest'      => \&become_idle,
  'lose'      => \&lose_unsynced_writes,
  'discarded' => sub { join "\t", splice @discarded },
  'lost'      => sub { join "\t", $losses->list },
  'flip'      => \&flip_bit,
  'flip-back' => \&restore_bit,
  'clocks'    => sub { $clock->configure(@_) },
  'counts'    => sub { join ' ', @counters{@counter_names}, $blocked_at // '' },
);

# An unsuitable kernel must be reported before the node starts, because its launcher could only exit silently.
Agent::Seccomp::check_kernel();
STDOUT->autoflush(1);
print "ready\n";
while (1) {
  attach_to_launcher() if !$seccomp;
  finish_due_calls()   if @delayed;
  my $timeout_s = $seccomp ? min(map { $_->{due} - time } @delayed) : LAUNCHER_POLL_S;
  my ($has_request, $has_stopped_threads, $has_call, $has_exited) =
    wait_readable($timeout_s, \*STDIN, $clock->{signalfd}, $seccomp ? @{$seccomp}{qw(listener pidfd)} : ());
  last                   if $has_request && !serve_requests(\%handlers);
  $clock->resume_threads if $has_stopped_threads;
  # Except on recent kernels, the listener does not signal the program's exit while an unreaped child remains, so the pidfd is watched instead.
  # The listener stays open. Otherwise the calls of children that are about to be killed would fail, and they would report a broken disk.
  if ($has_exited) {
    ($previous_seccomp, $seccomp) = ($seccomp, undef);
    @delayed = @blocked = @held = ();
    $_->disarm for values %watches;
  }
  elsif ($has_call) {
    my @handles = (\*STDIN, $clock->{signalfd}, $seccomp->{pidfd});
    $seccomp->serve(on_call => \&handle_call, ignored_paths => $not_on_disk, timers => \@delayed, watches => \%watches, handles => \@handles);
  }
}
