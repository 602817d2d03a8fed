import { present } from '../../base/assert.ts';
import { type Clock, nowMs } from '../../base/ports/clock.ts';
import { encodeFrame } from './frames.ts';
import { maxQueuedBytes, pingIntervalMs } from './limits.ts';
import { SendWindow } from './send-window.ts';

/**
 * The approximate maximum number of frames per `write` call. Each frame is passed as a separate
 * argument, and the number of arguments in a call is limited.
 */
const framesPerWrite = 1000;
/** How long a link must be saturated before a notice is issued, in milliseconds. */
const saturationNoticeMs = 5000;

/** A queued frame takes about this much memory in addition to its bytes. */
const frameOverheadBytes = 256;

export interface QueuedFrame {
  bytes: Uint8Array;
  /**
   * Called with the frame's bytes just before they are sent. Returns the bytes to send instead, or
   * null to drop the frame. See `Transport.send`.
   */
  readonly revise: ((bytes: Uint8Array) => Uint8Array | null) | undefined;
  readonly onDropped?: (() => void) | undefined;
}

/** A FIFO queue of frames, and their total size in bytes. */
interface Lane {
  readonly frames: QueuedFrame[];
  bytes: number;
}

/**
 * The frames that wait for one connection. Urgent frames are sent at once. The others are sent in
 * order, as fast as the `SendWindow` allows, and in fragments if they are large. The window limits
 * the unacknowledged bytes, so an urgent frame never waits behind more than one window of data. The
 * peer acknowledges bytes by answering a ping that was sent after them.
 */
export class SendQueue {
  readonly #clock: Clock;
  readonly #onSaturated: (message: string) => void;
  readonly #urgent: Lane = { frames: [], bytes: 0 };
  readonly #ordered: Lane = { frames: [], bytes: 0 };
  readonly #window: SendWindow;
  /** Counts the fragmented frames. All fragments of a frame carry its number as their `stream`. */
  #stream = 0;
  /** How many bytes of the first ordered frame have been sent. */
  #headOffset = 0;
  /**
   * The current period in which the link is saturated, that is, too slow for the data. `scoreMs` is
   * the time spent saturated minus the time spent unsaturated. The period is reported when the
   * score reaches `saturationNoticeMs`, and ends when it falls to 0.
   */
  #saturation = { scoreMs: 0, elapsedMs: 0, acknowledgedBytes: 0, isReported: false };
  /** The bytes that the peer has acknowledged since the last `tick`. */
  #tickBytes = 0;

  /**
   * `queueDelayMs` is how much the data in flight may add to the round-trip time before the window
   * shrinks. `onSaturated` is called with a description and a remedy, once for each period in which
   * the link is too slow for the data.
   */
  constructor(clock: Clock, queueDelayMs: number, onSaturated: (message: string) => void) {
    this.#clock = clock;
    this.#onSaturated = onSaturated;
    this.#window = new SendWindow(queueDelayMs);
  }

  get isEmpty(): boolean {
    return this.#urgent.bytes + this.#ordered.bytes === 0;
  }

  /** Whether more bytes are queued than the send window currently allows. */
  get isBacklogged(): boolean {
    return this.#ordered.bytes > Math.max(0, this.#window.freeBytes);
  }

  /**
   * Queues a frame. Returns false if there is no room. `bufferedBytes` is what the connection has
   * accepted but not yet sent.
   */
  add(frame: QueuedFrame, isUrgent: boolean, bufferedBytes: number): boolean {
    const lane = isUrgent ? this.#urgent : this.#ordered;
    const waitingBytes = lane.bytes + frameOverheadBytes * lane.frames.length + bufferedBytes;
    // If nothing is queued, accept a frame of any length.
    if (waitingBytes > 0 && waitingBytes + frame.bytes.length > maxQueuedBytes) {
      return false;
    }
    lane.frames.push(frame);
    lane.bytes += frame.bytes.length;
    return true;
  }

  /**
   * Dequeues the data that may be sent now, as arguments for `write` calls. If `isPaced` is false,
   * the send window is ignored and everything is dequeued. That is for a connection that is
   * closing.
   */
  take({ isPaced }: { readonly isPaced: boolean }): Uint8Array[][] {
    const writes: Uint8Array[][] = [];
    const { frames } = this.#ordered;

    const isBacklogged = this.isBacklogged;

    // All urgent frames go first.
    let batch = this.#takeUrgent();
    while (batch.length > framesPerWrite) {
      writes.push(batch.splice(0, framesPerWrite));
    }

    // Ordered frames follow until the window is full, with pings whose pongs will reopen it.
    let sentFrames = 0;
    for (;;) {
      if (isPaced && this.#window.needsPing(isBacklogged)) {
        writes.push([...batch, this.#ping(isBacklogged)]);
        batch = [];
      }
      const isWindowFull = isPaced && this.#window.freeBytes <= 0;
      if (sentFrames === frames.length || isWindowFull) {
        break;
      }
      const frame = this.#reviseHead(present(frames[sentFrames], 'the send queue must not be empty'));
      if (frame === null) {
        sentFrames++;
        continue;
      }
      const maxBytes = isPaced && isBacklogged ? this.#window.fragmentBytes : frame.length;
      batch.push(...this.#nextPart(frame, maxBytes));
      // The offset wraps to 0 with the last byte of a frame.
      if (this.#headOffset === 0) {
        sentFrames++;
      }
      if (batch.length >= framesPerWrite) {
        writes.push(batch.splice(0));
      }
    }

    frames.splice(0, sentFrames);
    if (batch.length > 0) {
      writes.push(batch);
    }
    return writes;
  }

  /** Reports the frames that have not been written in full, because the connection has closed. */
  reportDropped(): void {
    for (const { onDropped } of [...this.#urgent.frames, ...this.#ordered.frames]) {
      onDropped?.();
    }
  }

  #takeUrgent(): Uint8Array[] {
    const frames = this.#urgent.frames.splice(0);
    this.#urgent.bytes = 0;
    return frames.map(({ bytes, revise }) => (revise ? revise(bytes) : bytes)).filter((bytes) => bytes !== null);
  }

  /**
   * Calls `revise` on the first ordered frame, and returns the bytes to send, or null to drop the
   * frame. If the bytes have changed, sending starts again at the first byte, and the peer discards
   * any fragments of the old version.
   */
  #reviseHead(head: QueuedFrame): Uint8Array | null {
    const { bytes, revise } = head;
    const revised = revise === undefined ? bytes : revise(bytes);
    if (revised !== bytes) {
      this.#ordered.bytes += (revised?.length ?? 0) - (bytes.length - this.#headOffset);
      this.#headOffset = 0;
      head.bytes = revised ?? bytes;
    }
    return revised;
  }

  /** Returns the whole frame if it fits in `maxBytes`, and its next fragment otherwise. */
  #nextPart(frame: Uint8Array, maxBytes: number): Uint8Array[] {
    const offset = this.#headOffset;
    const bytes = Math.min(maxBytes, frame.length - offset);
    this.#headOffset = (offset + bytes) % frame.length;
    this.#ordered.bytes -= bytes;
    this.#window.onSent(bytes);

    if (bytes === frame.length) {
      return [frame];
    }
    if (offset === 0) {
      this.#stream++;
    }
    return [
      encodeFrame({ kind: 'fragment', stream: this.#stream, offset, bytes }),
      frame.subarray(offset, offset + bytes),
    ];
  }

  onPong(sequence: number): void {
    this.#tickBytes += this.#window.onPong(sequence, nowMs(this.#clock), this.#ordered.bytes > 0);
  }

  /** Returns the periodic ping. Call this every `pingIntervalMs` while there is a connection. */
  tick(): Uint8Array {
    this.#window.decay(nowMs(this.#clock));
    // Sample only if the peer has acknowledged something. Otherwise it is unreachable, not slow,
    // and a different notice reports that.
    if (this.#tickBytes > 0) {
      this.#sampleSaturation();
    }
    return this.#ping(this.isBacklogged);
  }

  #sampleSaturation(): void {
    const period = this.#saturation;
    const isSaturated = this.isBacklogged || this.#window.isCongested(nowMs(this.#clock));
    const changeMs = isSaturated ? pingIntervalMs : -pingIntervalMs;
    period.scoreMs = Math.min(saturationNoticeMs, period.scoreMs + changeMs);
    period.elapsedMs += pingIntervalMs;
    period.acknowledgedBytes += this.#tickBytes;
    this.#tickBytes = 0;

    if (period.scoreMs <= 0) {
      this.#saturation = { scoreMs: 0, elapsedMs: 0, acknowledgedBytes: 0, isReported: false };
    }
    if (period.scoreMs < saturationNoticeMs || period.isReported) {
      return;
    }

    period.isReported = true;
    const megabitsPerSecond = (8 * period.acknowledgedBytes) / period.elapsedMs / 1000;
    const rate = `${megabitsPerSecond.toFixed(1)} Mbit/s`;
    const seconds = Math.round(period.elapsedMs / 1000);
    const problem = `the connection has been saturated at ${rate} for ${seconds} s, so that node is lagging`;
    this.#onSaturated(`${problem}. Send less data, or increase the bandwidth.`);
  }

  #ping(isBacklogged: boolean): Uint8Array {
    const sequence = this.#window.onPing(nowMs(this.#clock), isBacklogged);
    return encodeFrame({ kind: 'ping', sequence });
  }
}
