# Remembers the writes that power cuts have rolled back, so that a report can name them, and whether the node read their files afterwards.
#
# Reads are not intercepted, so the access time must tell. A rollback modifies the file, and even under `relatime` the next read then updates that time.
package Agent::LostWrites;

use strict;
use warnings;
use Time::HiRes ();
use Agent::Files qw(pread);

# Beyond this total, writes are kept without their data.
use constant MAX_DATA_BYTES => 8_000_000;

sub new {
  my ($class) = @_;
  return bless { writes => [], free_bytes => MAX_DATA_BYTES, used_bytes => {}, read_back => {}, watched => {} }, $class;
}

# Call this just before the rollback, with the logs of Agent::UndoLog.
sub add_cut {
  my ($self, $cut_time, @logs) = @_;
  $self->_end_watch($_) for keys %{ $self->{watched} };
  for my $log (@logs) {
    my $handle = $log->{handle};
    my $path   = readlink('/proc/self/fd/' . fileno $handle) // next;
    $self->_watch($handle, $path) if $path !~ s/ [(]deleted[)]$//;
    for my $entry (grep { defined $_->{data} } @{ $log->{entries} }) {
      # A path gets no more bytes than remain free, so that a busy log leaves room for the data files.
      my $data = ($self->{used_bytes}{$path} // 0) + length $entry->{data} > $self->{free_bytes} ? '' : $entry->{data};
      $self->{used_bytes}{$path} += length $data;
      $self->{free_bytes} -= length $data;
      my @numbers = (@{$entry}{qw(time length is_syncing failed_sync_time other_sync_time)}, $entry->{next_sync}{time});
      push @{ $self->{writes} }, [$path, $data, $cut_time, map { $_ // 0 } @numbers];
    }
  }
  return;
}

# Call this before this process reads a file, which must not count as a read by the node.
sub before_own_read {
  my ($self, $handle) = @_;
  return %{ $self->{watched} } ? $self->_end_watch((stat $handle)[1]) : ();
}

# Returns each write as `READ_BACK,HEX_PATH,HEX_DATA,CUT_TIME,TIME,LENGTH,IS_SYNCING,FAILED_SYNC_TIME,OTHER_SYNC_TIME,NEXT_SYNC_TIME`.
# READ_BACK is yes, no or unknown.
sub list {
  my ($self) = @_;
  $self->_end_watch($_) for keys %{ $self->{watched} };
  return map { $self->_format(@{$_}) } @{ $self->{writes} };
}

sub _format {
  my ($self, $path, $data, @numbers) = @_;
  return join ',', $self->{read_back}{$path} // 'no', unpack('H*', $path), unpack('H*', $data), @numbers;
}

# A trial read shows whether the file system keeps access times.
sub _watch {
  my ($self, $handle, $path) = @_;
  pread($handle, 0, 1);
  my ($inode, $accessed, $modified) = (Time::HiRes::stat($handle))[1, 8, 9];
  $self->{read_back}{$path} //= 'unknown' if $accessed < $modified;
  $self->{watched}{$inode} = { handle => $handle, path => $path };
  return;
}

# Call this just after the rollback, which reads the files too.
sub finish_cut {
  my ($self) = @_;
  $_->{accessed} = (Time::HiRes::stat($_->{handle}))[8] for values %{ $self->{watched} };
  return;
}

sub _end_watch {
  my ($self, $inode) = @_;
  my $watch = delete $self->{watched}{$inode} or return;
  $self->{read_back}{ $watch->{path} } = 'yes' if (Time::HiRes::stat($watch->{handle}))[8] > $watch->{accessed};
  return;
}

1;
