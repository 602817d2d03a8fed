/** The initial and smallest window, which is about TCP's initial congestion window (RFC 6928). */
const minWindowBytes = 16 * 1024;
const maxWindowBytes = 4 * 1024 * 1024;
/** The speed to which a fast link may suddenly drop without causing an election (10 Mbit/s), as it does when a token bucket runs empty. */
const degradedBytesPerMs = 1250;
/** The throughput that the window allows if the round-trip time is so long that it must be larger than that (400 Mbit/s). */
const wanBytesPerMs = 50_000;
/** The window shrinks if it is not used for this many round trips. Growing again then costs little of the time. */
const idleRoundTrips = 100;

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
 * Limits the bytes in flight on one connection, so that they cannot fill the buffers of the kernel and the network and delay a heartbeat there. Pings
 * measure the round-trip time. As in LEDBAT (RFC 6817), the window grows while that time is at most `queueDelayMs` above the base time, and shrinks
 * otherwise. Bytes in the socket cannot be overtaken, so the window also stays as small as the round-trip time permits.
 */
export class SendWindow {
  readonly #queueDelayMs: number;
  readonly #pings: Ping[] = [];
  #limitBytes = minWindowBytes;
  #baseRttMs = Number.POSITIVE_INFINITY;
  #sequence = 0;
  /** Positions in the stream: of the last byte sent, of the last ping, and of the last ping that was answered. */
  #sent = 0;
  #pinged = 0;
  #acknowledged = 0;
  #acknowledgedMs = 0;
  /** The most bytes in flight since the window last decayed. */
  #peakBytes = 0;
  #lastDecay = { atMs: 0, position: 0 };
  /** The bytes of 15 ms at the recent throughput. Under sustained heavy load, a smaller window would leave the event loops waiting for each other. */
  #sustainedBytes = 0;

  constructor(queueDelayMs: number) {
    this.#queueDelayMs = queueDelayMs;
  }

  /** The bytes that may be sent now. Negative if the window is exceeded. */
  get freeBytes(): number {
    return this.#limitBytes - (this.#sent - this.#acknowledged);
  }

  /** The size of a fragment. Several fit in the window, so that the link stays busy while pongs return. */
  get fragmentBytes(): number {
    return Math.ceil(this.#limitBytes / 4);
  }

  /** Whether enough has been sent since the last ping to send another. Without a backlog there is no hurry, and pings cost throughput. */
  needsPing(isBacklogged: boolean): boolean {
    return this.#sent - this.#pinged >= this.fragmentBytes * (isBacklogged ? 1 : 2);
  }

  /** Whether a ping is delayed for longer than the window aims at. */
  isCongested(nowMs: number): boolean {
    return nowMs - (this.#pings[0]?.sentMs ?? nowMs) > this.#baseRttMs + this.#queueDelayMs / 2;
  }

  onSent(bytes: number): void {
    this.#sent += bytes;
    this.#peakBytes = Math.max(this.#peakBytes, this.#sent - this.#acknowledged);
  }

  /** Records a ping and returns its sequence number. */
  onPing(nowMs: number, wasBacklogged: boolean): number {
    const [sequence, position] = [++this.#sequence, this.#sent];
    this.#pinged = position;
    this.#pings.push({
      sequence,
      sentMs: nowMs,
      position,
      inFlightBytes: position - this.#acknowledged,
      wasBacklogged,
    });
    return sequence;
  }

  /** Handles a pong, which also acknowledges all earlier pings. Returns the number of bytes that it acknowledges. */
  onPong(sequence: number, nowMs: number, isBacklogged: boolean): number {
    const ping = this.#pings.splice(0, this.#pings.findIndex((sent) => sent.sequence === sequence) + 1).at(-1);
    if (ping === undefined) return 0;
    const { position, inFlightBytes, wasBacklogged } = ping;
    const rttMs = nowMs - ping.sentMs;
    // The window cannot avoid a delay that occurs at its smallest size. Taking that as the base also follows a route that has become longer.
    const isUnavoidable = inFlightBytes <= minWindowBytes + this.fragmentBytes && this.#limitBytes === minWindowBytes;
    this.#baseRttMs = isUnavoidable ? rttMs : Math.min(this.#baseRttMs, rttMs);
    // A busy event loop also delays pongs, but then everything is acknowledged at once, and the link is idle although data is waiting.
    const isIdle = isBacklogged && this.#pings.length === 0;
    const factor = isIdle ? 2 : Math.min(2, (this.#baseRttMs + this.#queueDelayMs) / rttMs);
    const bytes = position - this.#acknowledged;
    // Without a backlog the window was not tried, but the bytes that did arrive prove a rate. A larger window then saves pings.
    const provenBytes = wasBacklogged
      ? factor * inFlightBytes
      : (bytes * this.#queueDelayMs) / (nowMs - this.#acknowledgedMs + 1);
    const neededBytes = wanBytesPerMs * (isIdle ? rttMs : this.#baseRttMs);
    const maxBytes = Math.max(3 * this.#queueDelayMs * degradedBytesPerMs, neededBytes, this.#sustainedBytes);
    if (factor < 1) this.#resize(Math.min(this.#limitBytes, factor * inFlightBytes));
    else this.#resize(Math.min(maxBytes, Math.max(this.#limitBytes, provenBytes)));
    this.#acknowledgedMs = nowMs;
    this.#acknowledged = position;
    return bytes;
  }

  /** Shrinks a window that has not been used for a while, because the link may have become slower (RFC 7661). */
  decay(nowMs: number): void {
    const elapsedMs = nowMs - this.#lastDecay.atMs;
    if (elapsedMs < idleRoundTrips * this.#baseRttMs) return;
    this.#sustainedBytes = (15 * (this.#acknowledged - this.#lastDecay.position)) / Math.max(1, elapsedMs);
    this.#lastDecay = { atMs: nowMs, position: this.#acknowledged };
    this.#resize(Math.min(this.#limitBytes, 4 * this.#peakBytes));
    this.#peakBytes = this.#sent - this.#acknowledged;
  }

  #resize(bytes: number): void {
    this.#limitBytes = Math.max(minWindowBytes, Math.min(maxWindowBytes, bytes));
  }
}
