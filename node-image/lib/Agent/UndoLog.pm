# Records the bytes that unsynced writes overwrite, so that a power loss can roll those writes back.
package Agent::UndoLog;

use strict;
use warnings;
use List::Util qw(min);
use Agent::Files qw(pread pwrite);

use constant SECTOR_BYTES => 512;
# Only this many of a file's first and of its last unsynced writes keep their `data` note, which limits the memory use.
use constant KEPT_AT_EACH_END => 1000;

# `$random` returns numbers from 0 (inclusive) to 1 (exclusive).
sub new {
  my ($class, $random) = @_;
  return bless { files => {}, random => $random // sub { rand } }, $class;
}

# Call this before the write is executed. `$write` is the result of Agent::DiskCall::write_of, and `$handle` is open for reading and writing.
# `@notes` are keys and values that are kept in the write's entry.
sub add {
  my ($self, $handle, $write, @notes) = @_;
  my ($file, $offset, $length, $size) = @{$write}{qw(file offset length size)};
  # A synchronous write makes the whole file durable here, which a real disk may also do. So durable data is never rolled back.
  return $self->mark_synced($file) if $write->{is_synced};
  my $end = $write->{is_truncate} ? $size : min($offset + $length, $size);
  my $old_bytes = $end > $offset ? pread($handle, $offset, $end - $offset) : '';
  my $log = $self->{files}{$file} //= { handle => $handle, entries => [] };
  push @{ $log->{entries} }, { @notes, is_truncate => $write->{is_truncate}, offset => $offset, length => $length, old_bytes => $old_bytes, old_size => $size };
  delete $log->{entries}[-1 - KEPT_AT_EACH_END]{data} if @{ $log->{entries} } > 2 * KEPT_AT_EACH_END;
  return;
}

sub is_dirty {
  my ($self, $file) = @_;
  return exists $self->{files}{$file};
}

# Returns the unsynced writes of each file, as { handle, entries }.
sub logs {
  my ($self) = @_;
  return values %{ $self->{files} };
}

# Notes that the node has asked for a sync, which may never complete.
sub mark_syncing {
  my ($self, $file) = @_;
  my $log = $self->{files}{$file} or return;
  $_->{is_syncing} = 1 for @{ $log->{entries} };
  return;
}

sub mark_sync_failed {
  my ($self, $file, $time) = @_;
  my $log = $self->{files}{$file} or return;
  for my $entry (@{ $log->{entries} }) {
    $entry->{failed_sync_time} //= $time if delete $entry->{is_syncing};
  }
  return;
}

sub mark_synced {
  my ($self, $file) = @_;
  delete $self->{files}{$file};
  return;
}

sub clear {
  my ($self) = @_;
  $self->{files} = {};
  return;
}

# Rolls back all unsynced writes, except that the first one of each file may be torn. Returns { handle, counts } for each file.
# `counts` has the number of its lost changes for each of `write`, `torn-write` and `truncate` that occurred.
sub roll_back {
  my ($self) = @_;
  my @files;
  for my $log ($self->logs) {
    my ($handle, $entries) = @{$log}{qw(handle entries)};
    my $surviving = $self->_surviving_prefix($handle, $entries->[0]);
    for my $entry (reverse @{$entries}) {
      pwrite($handle, $entry->{offset}, $entry->{old_bytes}) if length $entry->{old_bytes};
      truncate $handle, $entry->{old_size};
    }
    my @operations = map { $_->{is_truncate} ? 'truncate' : 'write' } @{$entries};
    if (length $surviving) {
      pwrite($handle, $entries->[0]{offset}, $surviving);
      $operations[0] = 'torn-write';
    }
    my %counts;
    $counts{$_}++ for @operations;
    push @files, { handle => $handle, counts => \%counts };
  }
  $self->clear;
  return @files;
}

# Returns the part of a write that reached the disk: up to a random sector boundary within it, or nothing in at least half of all cases.
sub _surviving_prefix {
  my ($self, $handle, $entry) = @_;
  my ($offset, $length) = @{$entry}{qw(offset length)};
  my $boundary = int(($offset + $self->{random}->() * 2 * $length) / SECTOR_BYTES) * SECTOR_BYTES;
  return $boundary > $offset && $boundary < $offset + $length ? pread($handle, $offset, $boundary - $offset) : '';
}

1;
