# Receives packets from a netfilter queue (NFQUEUE) over netlink, and issues verdicts. See linux/netfilter/nfnetlink_queue.h.
package Agent::NfQueue;

use strict;
use warnings;
use Socket qw(AF_INET SOCK_RAW SOL_SOCKET);

use constant {
  AF_NETLINK           => 16,
  NETLINK_NETFILTER    => 12,
  SO_RCVBUFFORCE       => 33,
  SOL_NETLINK          => 270,
  NETLINK_NO_ENOBUFS   => 5,
  NLM_F_REQUEST        => 1,
  NLM_F_ACK            => 4,
  NLMSG_HDRLEN         => 16,
  NLA_HDRLEN           => 4,
  SIZEOF_NFGENMSG      => 4,
  NFQNL_MSG_PACKET     => 0x300,    # Message types include NFNL_SUBSYS_QUEUE in their upper byte.
  NFQNL_MSG_VERDICT    => 0x301,
  NFQNL_MSG_CONFIG     => 0x302,
  NFQNL_CFG_CMD_BIND   => 1,
  NFQNL_COPY_PACKET    => 2,
  NFQA_CFG_CMD         => 1,
  NFQA_CFG_PARAMS      => 2,
  NFQA_CFG_QUEUE_MAXLEN => 3,
  NFQA_CFG_MASK        => 4,
  NFQA_CFG_FLAGS       => 5,
  NFQA_CFG_F_FAIL_OPEN => 1,
  NFQA_CFG_F_GSO       => 4,
  NFQA_PACKET_HDR      => 1,
  NFQA_VERDICT_HDR     => 2,
  NFQA_PAYLOAD         => 10,
  NF_DROP              => 0,
  NF_ACCEPT            => 1,
};
use constant { HEADER_BYTES => 128, PACKET_BYTES => 65_535, MAX_QUEUED_PACKETS => 100_000, RECEIVE_BUFFER_BYTES => 8 << 20 };

# Binds a queue. The result's `socket` becomes readable when there are packets.
sub new {
  my ($class, $number) = @_;
  socket my $socket, AF_NETLINK, SOCK_RAW, NETLINK_NETFILTER or die "no netlink socket: $!\n";
  bind $socket, pack 'SSLL', AF_NETLINK, 0, 0, 0 or die "netlink: $!\n";
  setsockopt $socket, SOL_SOCKET,  SO_RCVBUFFORCE,     pack 'i', RECEIVE_BUFFER_BYTES;
  setsockopt $socket, SOL_NETLINK, NETLINK_NO_ENOBUFS, pack 'i', 1;
  my $self = bless { socket => $socket, number => $number }, $class;
  $self->_configure(_attribute(NFQA_CFG_CMD, pack 'CCn', NFQNL_CFG_CMD_BIND, 0, AF_INET));
  $self->copy_payloads(0);
  $self->_configure(_attribute(NFQA_CFG_QUEUE_MAXLEN, pack 'N', MAX_QUEUED_PACKETS));
  # Packets pass if the queue is full, and large ones are not segmented.
  my $flags = pack 'N', NFQA_CFG_F_FAIL_OPEN | NFQA_CFG_F_GSO;
  $self->_configure(_attribute(NFQA_CFG_MASK, $flags) . _attribute(NFQA_CFG_FLAGS, $flags));
  return $self;
}

# Sets whether `receive` returns whole packets, which is slower, or little more than their headers.
sub copy_payloads {
  my ($self, $is_whole) = @_;
  # An acknowledgement is not requested, because packets may arrive before it.
  return $self->_send(NFQNL_MSG_CONFIG, 0, _attribute(NFQA_CFG_PARAMS, pack 'NC', $is_whole ? PACKET_BYTES : HEADER_BYTES, NFQNL_COPY_PACKET));
}

# Returns the waiting packets, each as [ID, its first bytes]. The bytes are undef if the kernel sent none.
sub receive {
  my ($self) = @_;
  sysread $self->{socket}, my $messages, 1 << 20 or return;
  return parse_packets($messages);
}

sub parse_packets {
  my ($messages) = @_;
  my @packets;
  my $offset = 0;
  while ($offset + NLMSG_HDRLEN <= length $messages) {
    my ($length, $type) = unpack 'LS', substr $messages, $offset, NLMSG_HDRLEN;
    last if $length < NLMSG_HDRLEN;
    if ($type == NFQNL_MSG_PACKET) {
      my $header_bytes = NLMSG_HDRLEN + SIZEOF_NFGENMSG;
      my %attributes   = _parse_attributes(substr $messages, $offset + $header_bytes, $length - $header_bytes);
      my $header       = $attributes{ +NFQA_PACKET_HDR };
      push @packets, [unpack('N', $header), $attributes{ +NFQA_PAYLOAD }] if defined $header;
    }
    $offset += _align($length);
  }
  return @packets;
}

# Lets a packet pass, or `$replacement` in its place.
sub accept_packet {
  my ($self, $id, $replacement) = @_;
  my $payload = defined $replacement ? _attribute(NFQA_PAYLOAD, $replacement) : '';
  return $self->_send(NFQNL_MSG_VERDICT, 0, _attribute(NFQA_VERDICT_HDR, pack 'NN', NF_ACCEPT, $id) . $payload);
}

sub drop_packet {
  my ($self, $id) = @_;
  return $self->_send(NFQNL_MSG_VERDICT, 0, _attribute(NFQA_VERDICT_HDR, pack 'NN', NF_DROP, $id));
}

sub _configure {
  my ($self, $attributes) = @_;
  $self->_send(NFQNL_MSG_CONFIG, NLM_F_ACK, $attributes);
  sysread $self->{socket}, my $acknowledgement, 4096 or die "netlink: $!\n";
  my $errno = -unpack 'l', substr $acknowledgement, NLMSG_HDRLEN, 4;
  local $! = $errno;
  die "queue $self->{number}: $!\n" if $errno;
  return;
}

sub _send {
  my ($self, $type, $flags, $attributes) = @_;
  my $body   = pack('CCn', 0, 0, $self->{number}) . $attributes;
  my $header = pack 'LSSLL', NLMSG_HDRLEN + length($body), $type, NLM_F_REQUEST | $flags, 0, 0;
  syswrite $self->{socket}, $header . $body or die "netlink: $!\n";
  return;
}

sub _attribute {
  my ($type, $data) = @_;
  return pack 'SS a* x!4', NLA_HDRLEN + length($data), $type, $data;
}

sub _parse_attributes {
  my ($bytes) = @_;
  my %data_by_type;
  my $offset = 0;
  while ($offset + NLA_HDRLEN <= length $bytes) {
    my ($length, $type) = unpack 'SS', substr $bytes, $offset, NLA_HDRLEN;
    last if $length < NLA_HDRLEN;
    $data_by_type{$type} = substr $bytes, $offset + NLA_HDRLEN, $length - NLA_HDRLEN;
    $offset += _align($length);
  }
  return %data_by_type;
}

sub _align {
  my ($length) = @_;
  return ($length + 3) & ~3;
}

1;
