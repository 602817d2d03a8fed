// The receiving end of a connection between peers; peer-link.ts is the sending end, and frames.ts
// describes the handshake. The receiver checks the hello. It then answers pings and passes messages
// on. A large message arrives in *fragments*, so that urgent frames can come in between, and is
// reassembled here.

import { ChaosError } from '../../base/errors.ts';
import { type Clock, nowMs, type Timer } from '../../base/ports/clock.ts';
import type { Connection } from '../../base/ports/network.ts';
import type { ConnectionRejection, NoticeCode } from '../notices.ts';
import type { NodeId } from '../protocol/messages.ts';
import { encodeFrame, type Frame, FrameReader, type KnownDirectories, type Protocols } from './frames.ts';
import { handshakeTimeoutMs, maxFrameBytes, maxHelloBytes, maxPongGapMs, maxUnreadReplyBytes } from './limits.ts';
import { type AdvertisedAddress, formatName, type Hello } from './roster.ts';

export interface InboundEvents {
  /**
   * Decides whether to accept a node that has sent its hello. If this method returns no rejection,
   * the implementation must call `accept` once the node is allowed to send messages.
   */
  onHello(hello: Hello, connection: InboundConnection): ConnectionRejection | null;
  isLocalNode(id: NodeId): boolean;
  onMessage(frame: Frame & { kind: 'message' }, connection: InboundConnection): void;
  /**
   * Returns the directory ids of this node and the other members, for inclusion in replies to hello
   * frames and pings. A directory id is the random id of a node's data directory, by which its
   * peers notice if it has lost that directory.
   */
  directories(): KnownDirectories;
  /** Returns the addresses of members that the remote node may not find, because a node moved. */
  addressesToRelay(connection: InboundConnection): readonly AdvertisedAddress[];
  onNotice(message: string, code: NoticeCode): void;
  /** Called when the connection closes, regardless of which side closed it. */
  onClose(connection: InboundConnection): void;
}

/** A connection opened by another node. It is closed on a malformed or unexpected frame. */
export class InboundConnection {
  readonly #clock: Clock;
  readonly #connection: Connection;
  readonly #events: InboundEvents;
  readonly #reader: FrameReader;
  /** Tells the remote node the newest protocol version that this node understands. */
  readonly #versionFrame: Frame;
  readonly #handshakeTimer: Timer;
  /** The remote node's id; null until that node has sent its hello. */
  from: NodeId | null = null;
  #isAccepted = false;
  #ended = false;
  /**
   * The fragment that is being received. All fragments of one frame have the same `stream` number.
   * `offset` is the position in that frame of the next byte, and `bytes` is how many are still due.
   */
  #fragment = { stream: 0, offset: 0, bytes: 0 };
  /** The frame that is being reassembled. `offset` is where its next fragment must start. */
  #reassembly: { readonly stream: number; readonly reader: FrameReader; offset: number } | null = null;
  #pingSequence = 0;
  #isPongDue = false;
  #lastPongMs = 0;

  constructor(clock: Clock, connection: Connection, events: InboundEvents, protocols: Protocols) {
    this.#clock = clock;
    this.#connection = connection;
    this.#events = events;
    this.#reader = new FrameReader(maxHelloBytes, protocols);
    this.#versionFrame = { kind: 'understands', newest: protocols[0].version };
    this.#handshakeTimer = clock.setTimer(handshakeTimeoutMs, () =>
      this.#closeWithNotice('handshake timed out', 'handshake-timeout'),
    );
    connection.observe({
      opened: () => {},
      received: (bytes) => this.#onReceived(bytes),
      closed: () => this.#end(),
    });
  }

  get host(): string {
    return this.#connection.remoteHost ?? 'an unknown host';
  }

  close(): void {
    this.#connection.close();
    this.#end();
  }

  /** Tells the other node that it may send messages. */
  accept(): void {
    if (this.#ended) {
      return;
    }
    this.#isAccepted = true;
    this.#sendPong();
  }

  /** Sends the rejection reason to the other node and closes the connection. */
  sendRejection({ code, description }: ConnectionRejection): void {
    this.#write({ kind: 'refused', reason: description, isRemoved: code === 'former-member' });
    this.close();
  }

  #onReceived(bytes: Uint8Array): void {
    if (this.#ended) {
      return;
    }
    this.#reader.push(bytes);
    // The bytes that a `fragment` frame has announced come before the next frame.
    while (this.#readFragment()) {
      const frame = this.#nextFrame(this.#reader);
      if (frame === null) {
        break;
      }
      this.#onFrame(frame);
    }

    // While a large frame is arriving, send pongs unasked. The sender's next ping is stuck behind
    // that frame, and without pongs the sender would close the connection as dead.
    const isInsideFrame = this.#fragment.bytes > 0 || this.#reader.hasPartialFrame;
    if (isInsideFrame && nowMs(this.#clock) - this.#lastPongMs > maxPongGapMs) {
      this.#schedulePong();
    }
  }

  #nextFrame(reader: FrameReader): Frame | null {
    if (this.#ended) {
      return null;
    }
    try {
      return reader.next();
    } catch (error) {
      if (!(error instanceof ChaosError)) {
        throw error;
      }
      if (error.code !== 'newer-version') {
        this.#closeWithNotice(`malformed frame: ${error.message}`);
      } else {
        this.#write(this.#versionFrame);
        this.close();
      }
      return null;
    }
  }

  #onFrame(frame: Frame): void {
    if (this.from === null) {
      this.#onFirstFrame(frame);
    } else if (frame.kind === 'message') {
      this.#events.onMessage(frame, this);
    } else if (frame.kind === 'fragment') {
      this.#fragment = frame;
    } else if (frame.kind === 'ping') {
      this.#pingSequence = Math.max(this.#pingSequence, frame.sequence);
      this.#schedulePong();
    } else {
      this.#closeWithNotice(`${formatName(this.from)} sent an unexpected ${frame.kind} frame`);
    }
  }

  /**
   * Consumes the bytes of the current fragment, and returns whether it is complete. If a fragment
   * is lost or out of order, its whole message is lost.
   */
  #readFragment(): boolean {
    const { stream, offset, bytes } = this.#fragment;
    if (bytes === 0) {
      return true;
    }
    const data = this.#reader.readRaw(bytes);
    this.#fragment = { stream, offset: offset + data.length, bytes: bytes - data.length };

    this.#reassemble(stream, offset, data);
    return data.length === bytes;
  }

  /** Adds bytes to a fragmented frame, and passes its message on once it is complete. */
  #reassemble(stream: number, offset: number, data: Uint8Array): void {
    // Streams are numbered from 1. The first fragment of a newer frame replaces an unfinished one.
    if (offset === 0 && stream > (this.#reassembly?.stream ?? 0)) {
      this.#reassembly = { stream, offset, reader: new FrameReader(maxFrameBytes, [this.#reader.protocol]) };
    }

    const current = this.#reassembly;
    if (current?.stream !== stream || current.offset !== offset) {
      return;
    }
    current.offset += data.length;
    current.reader.push(data);

    for (let frame = this.#nextFrame(current.reader); frame !== null; frame = this.#nextFrame(current.reader)) {
      if (frame.kind === 'message') {
        this.#events.onMessage(frame, this);
      } else {
        this.#closeWithNotice(`fragmented ${frame.kind} frame`);
      }
    }
  }

  /**
   * Handles the first frame, which is normally a hello. It may instead be `identify`, which only
   * asks for this node's directory id. A single pong carries the answer.
   */
  #onFirstFrame(frame: Frame): void {
    if (frame.kind === 'identify') {
      if (this.#events.isLocalNode(frame.to)) {
        this.#sendPong();
      }
      this.close();
      return;
    }
    if (frame.kind !== 'hello') {
      this.#closeWithNotice(`${frame.kind} frame before hello`);
      return;
    }

    const { kind, version, ...hello } = frame;
    this.#write(this.#versionFrame);
    const rejection = this.#checkCertificate(frame.from) ?? this.#events.onHello(hello, this);
    if (rejection !== null) {
      this.#events.onNotice(`rejected connection: ${rejection.description}`, rejection.code);
      this.sendRejection(rejection);
      return;
    }

    this.from = frame.from;
    this.#handshakeTimer.cancel();
    this.#reader.maxBodyBytes = maxFrameBytes;
  }

  #checkCertificate(from: NodeId): ConnectionRejection | null {
    const { peerNames } = this.#connection;
    if (peerNames === null || peerNames.includes(from)) {
      return null;
    }
    return {
      code: 'untrusted',
      description: `${formatName(from)} presented a certificate issued to ${peerNames.map(formatName).join(', ')}`,
    };
  }

  /** Answers all pings received in this event loop turn with one pong. */
  #schedulePong(): void {
    if (this.#isPongDue || !this.#isAccepted) {
      return;
    }
    this.#isPongDue = true;
    this.#clock.soon(() => {
      this.#isPongDue = false;
      if (!this.#ended) {
        this.#sendPong();
      }
    });
  }

  #sendPong(): void {
    this.#lastPongMs = nowMs(this.#clock);
    if (this.#connection.bufferedBytes > maxUnreadReplyBytes) {
      this.#closeWithNotice(`${formatName(this.from ?? '')} is not reading its replies`);
      return;
    }
    this.#write({ kind: 'pong', sequence: this.#pingSequence, ...this.#events.directories() });
    const members = this.#events.addressesToRelay(this);
    if (members.length > 0) {
      this.#write({ kind: 'addresses', members });
    }
  }

  #write(frame: Frame): void {
    if (!this.#ended) {
      this.#connection.write(encodeFrame(frame, this.#reader.protocol));
    }
  }

  #closeWithNotice(description: string, code: NoticeCode = 'bad-connection'): void {
    this.#events.onNotice(`rejected connection: ${description}`, code);
    this.close();
  }

  #end(): void {
    if (this.#ended) {
      return;
    }
    this.#ended = true;
    this.#handshakeTimer.cancel();
    this.#events.onClose(this);
  }
}
