use strict;
use warnings;
use Test::More;
use Agent::BitFlip;
use Agent::Files qw(pwrite);
use TestFile qw(content_of file_with);

subtest 'a flip ignores preallocated zeros, and can be restored' => sub {
  my $zeros = "\0" x 200_000;
  my $file  = file_with("abc$zeros");
  my $flip  = Agent::BitFlip->inject($file, 1, 5);
  is $flip->{offset}, 2;
  ok content_of($file) eq "abC$zeros";
  $flip->restore;
  ok content_of($file) eq "abc$zeros";
};

subtest 'a flip is restored after an append, but not after an overwrite' => sub {
  for my $case ([3, 'abcxyz'], [0, 'xyz']) {
    my ($offset, $expected) = @{$case};
    my $file = file_with('abc');
    my $flip = Agent::BitFlip->inject($file, 0, 5);
    pwrite($file, $offset, 'xyz');
    $flip->restore;
    is content_of($file), $expected;
  }
};

ok !Agent::BitFlip->inject(file_with("\0" x 10), 0.5, 0), 'a file without data is left alone';

done_testing;
