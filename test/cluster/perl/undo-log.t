use strict;
use warnings;
use Test::More;
use Agent::Files qw(pwrite);
use Agent::LostWrites;
use Agent::UndoLog;
use TestFile qw(content_of file_with);

# With this random number, no write in these tests is torn.
sub never_tear { return 0.999 }

sub logged_write {
  my ($log, $handle, $offset, $bytes, %flags) = @_;
  $log->add($handle, { file => fileno $handle, offset => $offset, length => length $bytes, size => -s $handle || 0, %flags });
  return pwrite($handle, $offset, $bytes);
}

sub logged_truncate {
  my ($log, $handle, $size) = @_;
  $log->add($handle, { file => fileno $handle, offset => $size, length => 0, size => -s $handle || 0, is_truncate => 1 });
  return truncate $handle, $size;
}

sub rolled_back {
  my ($log) = @_;
  return [map { $_->{counts} } $log->roll_back];
}

subtest 'overlapping writes, appends and truncations are rolled back' => sub {
  my ($log, $file) = (Agent::UndoLog->new(\&never_tear), file_with('0123456789'));
  logged_write($log, $file, 2, 'aaaa');
  logged_write($log, $file, 4, 'bbbbbbbbbb');
  logged_truncate($log, $file, 3);
  logged_write($log, $file, 20, 'after a hole');
  is_deeply rolled_back($log), [{ write => 3, truncate => 1 }];
  is content_of($file), '0123456789';
  is_deeply rolled_back($log), [], 'a second power loss loses nothing';
};

subtest 'a sync protects the earlier writes of its file only' => sub {
  my ($log, $synced, $other) = (Agent::UndoLog->new(\&never_tear), file_with(''), file_with(''));
  logged_write($log, $_, 0, 'one') for $synced, $other;
  $log->mark_synced(fileno $synced);
  ok !$log->is_dirty(fileno $synced);
  ok $log->is_dirty(fileno $other);
  logged_write($log, $synced, 3, 'two');
  $log->roll_back;
  is_deeply [map { content_of($_) } $synced, $other], ['one', ''];
};

subtest 'a synchronous write is never lost' => sub {
  my ($log, $file) = (Agent::UndoLog->new(\&never_tear), file_with(''));
  logged_write($log, $file, 0, 'one');
  logged_write($log, $file, 3, 'two', is_synced => 1);
  is_deeply rolled_back($log), [];
  is content_of($file), 'onetwo';
};

subtest 'the first write may be torn at a sector boundary' => sub {
  my ($log, $file) = (Agent::UndoLog->new(sub { 0.25 }), file_with('o' x 100));
  logged_write($log, $file, 100,  'a' x 2000);
  logged_write($log, $file, 2100, 'b' x 10);
  is_deeply rolled_back($log), [{ 'torn-write' => 1, write => 1 }];
  is content_of($file), 'o' x 100 . 'a' x 924;
};

subtest 'after random operations, the file differs from its last synced state only by a torn write' => sub {
  my $torn_total = 0;
  for my $seed (1 .. 200) {
    srand $seed;
    my ($log, $file) = (Agent::UndoLog->new, file_with(''));
    my ($durable, $first_offset) = ('');
    for my $letter ('a' .. 't') {
      my ($choice, $offset) = (rand, int rand 3000);
      $first_offset //= $offset;
      if    ($choice < 0.7)  { logged_write($log, $file, $offset, $letter x (1 + rand 2000)) }
      elsif ($choice < 0.85) { logged_truncate($log, $file, $offset) }
      else {
        $log->mark_synced(fileno $file);
        ($durable, $first_offset) = (content_of($file), undef);
      }
    }
    my $torn    = grep { $_->{'torn-write'} } @{ rolled_back($log) };
    my $content = content_of($file);
    $torn_total += $torn;
    if (!$torn) {
      ok $content eq $durable, "seed $seed";
      next;
    }
    # The string operator ^ leaves zeros where the bytes are equal.
    my $difference = $content ^ $durable;
    ok length $content >= length $durable && substr($difference, 0, $first_offset) !~ /[^\0]/, "seed $seed, torn";
  }
  cmp_ok $torn_total, '>', 10;
};

subtest 'a failed sync is no longer in progress, and does not concern later writes' => sub {
  my ($log, $file) = (Agent::UndoLog->new, file_with(''));
  logged_write($log, $file, 0, 'one');
  $log->mark_syncing(fileno $file);
  logged_write($log, $file, 3, 'two');
  $log->mark_sync_failed(fileno $file, 5);
  is_deeply [map { [@{$_}{qw(is_syncing failed_sync_time)}] } map { @{ $_->{entries} } } $log->logs], [[undef, 5], [undef, undef]];
};

subtest 'a busy file keeps a limited amount of data, and leaves room for another file' => sub {
  my $losses = Agent::LostWrites->new;
  my @files  = (file_with(''), file_with(''));
  for my $file (@files) {
    my $log = Agent::UndoLog->new;
    $log->add($file, { file => 1, offset => 0, length => 4096, size => 0 }, data => 'a' x 4096) for 1 .. 3000;
    is scalar(grep { $_->{data} } map { @{ $_->{entries} } } $log->logs), 2000;
    $losses->add_cut(1, $log->logs);
    $losses->finish_cut;
  }
  cmp_ok length(($losses->list)[2000]), '>', 4096;
};

done_testing;
