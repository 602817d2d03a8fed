# A flipped bit in a file, which can be restored.
package Agent::BitFlip;

use strict;
use warnings;
use List::Util qw(max);
use Agent::Files qw(pread pwrite);

use constant {
  BLOCK_BYTES   => 65_536,
  CONTEXT_BYTES => 16,    # How many bytes on each side show whether the node has overwritten the flipped bit.
};

# Flips a bit in the byte at `$fraction` of the file's data: 0 is its start, and 1 its end. Returns nothing if the file has no data.
sub inject {
  my ($class, $handle, $fraction, $bit) = @_;
  my $size   = _used_size($handle) or return;
  my $offset = int($fraction * ($size - 1));
  my $start  = max(0, $offset - CONTEXT_BYTES);
  my $self   = bless { handle => $handle, offset => $offset, bit => $bit, context_start => $start }, $class;
  $self->_toggle;
  $self->{context} = pread($handle, $start, $offset + CONTEXT_BYTES < $size ? 2 * CONTEXT_BYTES : $size - $start);
  return $self;
}

# Flips the bit back, unless the node has overwritten that part of the file. That would be new corruption, which nothing would undo.
sub restore {
  my ($self) = @_;
  $self->_toggle if pread($self->{handle}, $self->{context_start}, length $self->{context}) eq $self->{context};
  return;
}

sub _toggle {
  my ($self) = @_;
  my $byte = pread($self->{handle}, $self->{offset}, 1);
  pwrite($self->{handle}, $self->{offset}, chr(ord($byte) ^ 1 << $self->{bit})) if length $byte;
  return;
}

# The size of a file without its trailing zeros. Databases preallocate their logs.
sub _used_size {
  my ($handle) = @_;
  for my $index (reverse 0 .. int((-s $handle || 0) / BLOCK_BYTES)) {
    my $block = pread($handle, $index * BLOCK_BYTES, BLOCK_BYTES);
    # The comparison is much faster than the pattern on a block of zeros.
    return $index * BLOCK_BYTES + $+[0] if $block ne "\0" x length($block) && $block =~ /^.*[^\0]/s;
  }
  return 0;
}

1;
