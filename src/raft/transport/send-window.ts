// Flow control for a connection between two Raft nodes. The *send window* is the number of bytes
// that may be *in flight*: sent, but not yet acknowledged. The sender puts *pings* between its
// data, and the peer answers each with a *pong*, which acknowledges all bytes before the ping. The
// connection is *backlogged* while more data waits to be sent.

/**
 * The initial and minimum send window in bytes, which is about TCP's initial congestion window (RFC
 * 6928).
 */
const minWindowBytes = 16 * 1024;
const maxWindowBytes = 4 * 1024 * 1024;
/**
 * A fast link may suddenly slow down, for example when a rate limiter sets in. Down to this speed
 * (10 Mbit/s), the bytes in flight should not delay a heartbeat enough to cause an election.
 */
const degradedBytesPerMs = 1250;
/**
 * On a link with a long round trip, the window may grow enough to reach this rate (400 Mbit/s).
 */
const wanBytesPerMs = 50_000;
/**
 * An underused window shrinks once per this many round-trip times. Regrowing it takes little time
 * by comparison.
 */
const idleRoundTrips = 100;
/** One pong can grow the window to at most this multiple of the bytes in flight. */
const maxGrowthFactor = 2;
/** The window may always grow to hold this many milliseconds of data at the recent throughput. */
const sustainedMs = 15;
/** An underused window shrinks to this multiple of the peak number of bytes in flight. */
const peakHeadroom = 4;

/** A ping that the peer has not answered yet. */
interface Ping {
  readonly sequence: number;
  readonly sentMs: number;
  /** The number of bytes sent on the connection before the ping. */
  readonly position: number;
  readonly inFlightBytes: number;
  readonly wasBacklogged: boolean;
}

/**
 * Limits the bytes in flight on one connection, so that they cannot fill the buffers of the kernel
 * and the network and delay a heartbeat there. Pings measure the round-trip time. As in LEDBAT (RFC
 * 6817), the window grows while that time is at most `queueDelayMs` above the *base* round-trip
 * time (that of an unloaded link), and shrinks otherwise. Its growth is also capped (see
 * `#growthLimitBytes`), because a heartbeat cannot overtake bytes that are already in the socket.
 */
export class SendWindow {
  /**
   * How long data may wait in buffers on its way. It is a sixth of the minimum election timeout.
   */
  readonly #queueDelayMs: number;
  readonly #pings: Ping[] = [];
  #limitBytes = minWindowBytes;
  #baseRttMs = Number.POSITIVE_INFINITY;
  #sequence = 0;
  /**
   * Byte offsets in the connection's stream: of the last byte sent, of the last ping sent, and of
   * the last ping acknowledged.
   */
  #sentOffset = 0;
  #lastPingOffset = 0;
  #acknowledgedOffset = 0;
  #acknowledgedMs = 0;
  /** The peak number of bytes in flight since the send window last shrank for lack of use. */
  #peakBytes = 0;
  /** The time and the acknowledged offset at which `decay` last took effect. */
  #lastDecay = { atMs: 0, position: 0 };
  /**
   * The bytes sent in `sustainedMs` at the recent throughput. With a smaller send window, sender
   * and receiver would wait for each other under heavy load.
   */
  #sustainedBytes = 0;

  constructor(queueDelayMs: number) {
    this.#queueDelayMs = queueDelayMs;
  }

  /** The bytes that may be sent now. Negative if the window is exceeded. */
  get freeBytes(): number {
    return this.#limitBytes - (this.#sentOffset - this.#acknowledgedOffset);
  }

  /**
   * The size of the fragments into which large messages are split. Several fragments fit in the
   * send window, so the link stays busy while acknowledgements are in transit.
   */
  get fragmentBytes(): number {
    return Math.ceil(this.#limitBytes / 4);
  }

  /**
   * Whether enough has been sent since the last ping to send another. Without a backlog there is no
   * hurry, and pings cost throughput.
   */
  needsPing(isBacklogged: boolean): boolean {
    return this.#sentOffset - this.#lastPingOffset >= this.fragmentBytes * (isBacklogged ? 1 : 2);
  }

  /** Whether the oldest unanswered ping is overdue, which indicates queueing in the network. */
  isCongested(nowMs: number): boolean {
    const [oldest] = this.#pings;
    return oldest !== undefined && nowMs - oldest.sentMs > this.#baseRttMs + this.#queueDelayMs / 2;
  }

  onSent(bytes: number): void {
    this.#sentOffset += bytes;
    this.#peakBytes = Math.max(this.#peakBytes, this.#sentOffset - this.#acknowledgedOffset);
  }

  /** Records a ping and returns its sequence number. */
  onPing(nowMs: number, wasBacklogged: boolean): number {
    const sequence = ++this.#sequence;
    const position = this.#sentOffset;
    this.#lastPingOffset = position;
    this.#pings.push({
      sequence,
      sentMs: nowMs,
      position,
      inFlightBytes: position - this.#acknowledgedOffset,
      wasBacklogged,
    });
    return sequence;
  }

  /**
   * Handles a pong, which also acknowledges all earlier pings. Returns the number of bytes that it
   * acknowledges.
   */
  onPong(sequence: number, nowMs: number, isBacklogged: boolean): number {
    const index = this.#pings.findIndex((sent) => sent.sequence === sequence);
    if (index === -1) {
      return 0;
    }
    const ping = this.#pings[index]!;
    this.#pings.splice(0, index + 1);

    this.#adapt(ping, nowMs, isBacklogged);
    const bytes = ping.position - this.#acknowledgedOffset;
    this.#acknowledgedMs = nowMs;
    this.#acknowledgedOffset = ping.position;
    return bytes;
  }

  /**
   * Scales the window by the ratio of the allowed round-trip time to the measured one. With a base
   * time of 10 ms and a queue delay of 50 ms, 60 ms are allowed: a pong after 120 ms halves the
   * bytes in flight, and one after 30 ms doubles them.
   */
  #adapt(ping: Ping, nowMs: number, isBacklogged: boolean): void {
    const { position, inFlightBytes, wasBacklogged } = ping;
    const rttMs = nowMs - ping.sentMs;

    // Delay at the minimum window size is not caused by this sender, so use it as the base
    // round-trip time. This also adapts to a longer route.
    const isAtMinWindow = inFlightBytes <= minWindowBytes + this.fragmentBytes && this.#limitBytes === minWindowBytes;
    this.#baseRttMs = isAtMinWindow ? rttMs : Math.min(this.#baseRttMs, rttMs);

    // If no ping is outstanding although data waits to be sent, the link is idle and only the
    // window holds the data back. Any delay then came from a busy event loop, so grow the window.
    const isIdle = isBacklogged && this.#pings.length === 0;
    const allowedRttMs = this.#baseRttMs + this.#queueDelayMs;
    const factor = isIdle ? maxGrowthFactor : Math.min(maxGrowthFactor, allowedRttMs / rttMs);
    if (factor < 1) {
      this.#resize(Math.min(this.#limitBytes, factor * inFlightBytes));
      return;
    }

    const bytes = position - this.#acknowledgedOffset;
    // The extra millisecond avoids a division by zero.
    const sinceLastPongMs = nowMs - this.#acknowledgedMs + 1;
    // Without a backlog the send window was not filled, so the bytes in flight do not show the
    // link's capacity. Use the bytes that it delivers in `queueDelayMs` instead. Growing is still
    // useful then, because a larger window needs fewer pings.
    const measuredBytes = wasBacklogged ? factor * inFlightBytes : (bytes * this.#queueDelayMs) / sinceLastPongMs;
    const maxBytes = this.#growthLimitBytes(isIdle ? rttMs : this.#baseRttMs);
    this.#resize(Math.min(maxBytes, Math.max(this.#limitBytes, measuredBytes)));
  }

  /**
   * Returns the size to which the window may grow. That is normally small enough not to cause an
   * election if the link slows down, but larger if a long round trip or a heavy load requires it.
   */
  #growthLimitBytes(rttMs: number): number {
    // Even a degraded link drains this much in three queue delays, or half an election timeout.
    const harmlessBytes = 3 * this.#queueDelayMs * degradedBytesPerMs;
    const longLinkBytes = wanBytesPerMs * rttMs;
    return Math.max(harmlessBytes, longLinkBytes, this.#sustainedBytes);
  }

  /**
   * Shrinks a window that has not been used for a while, because the link may have become slower
   * (RFC 7661).
   */
  decay(nowMs: number): void {
    const elapsedMs = nowMs - this.#lastDecay.atMs;
    if (elapsedMs < idleRoundTrips * this.#baseRttMs) {
      return;
    }

    this.#sustainedBytes =
      (sustainedMs * (this.#acknowledgedOffset - this.#lastDecay.position)) / Math.max(1, elapsedMs);
    this.#lastDecay = { atMs: nowMs, position: this.#acknowledgedOffset };
    this.#resize(Math.min(this.#limitBytes, peakHeadroom * this.#peakBytes));
    this.#peakBytes = this.#sentOffset - this.#acknowledgedOffset;
  }

  #resize(bytes: number): void {
    this.#limitBytes = Math.max(minWindowBytes, Math.min(maxWindowBytes, bytes));
  }
}
