import { readU32 } from '../../base/bytes.ts';
import type { RuleViolation } from '../../checker/protocol.ts';
import { u53 } from '../../raft/codec/values.ts';
import type { ClientRequest, NodeId } from '../../raft/protocol/messages.ts';
import { encodeFrame, FrameReader, headerBytes } from '../../raft/transport/frames.ts';
import type { ObservedStep } from '../../raft-rules/monitors/observed-step.ts';

/**
 * Checks that a node never forwards a request that has already failed or timed out. It watches the
 * socket writes, because a message can wait in the send queue long after the protocol has emitted
 * it. Each start of a node gets a new monitor.
 */
export class LateRequestMonitor {
  readonly #node: NodeId;
  readonly #nowMs: () => number;
  readonly #onViolation: (violation: RuleViolation) => void;
  /** When each request failed, by its ID. */
  readonly #failedMs = new Map<number, number>();

  constructor(node: NodeId, nowMs: () => number, onViolation: (violation: RuleViolation) => void) {
    this.#node = node;
    this.#nowMs = nowMs;
    this.#onViolation = onViolation;
  }

  stepped({ events, effects }: ObservedStep): void {
    for (const event of events) {
      if (event.type === 'give-up') {
        for (const requestId of event.requestIds) {
          this.#failedMs.set(requestId, this.#nowMs());
        }
      }
    }
    for (const effect of effects) {
      if (effect.type === 'reply' && !effect.reply.ok) {
        this.#failedMs.set(effect.requestId, this.#nowMs());
      }
    }
  }

  onWrite(parts: readonly Uint8Array[]): void {
    for (const { requestId, request } of parts.filter(isForwardFrame).flatMap(requestsIn)) {
      const lateMs = this.#nowMs() - (this.#failedMs.get(requestId) ?? Number.POSITIVE_INFINITY);
      if (lateMs > 0) {
        const sentence = `${this.#node} sends a request (${request.type}) ${Math.ceil(lateMs)} ms after it has failed`;
        this.#onViolation({ rule: 'late-request', nodes: [this.#node], sentence });
      }
    }
  }
}

const forwardFrame = encodeFrame({ kind: 'message', number: 0, message: { kind: 'forward', term: 0, requests: [] } });
/** The offset of a message's kind: after the header, the frame's kind and the message number. */
const messageKindOffset = headerBytes + 1 + u53.minBytes;

/**
 * Whether `bytes` is a complete frame with a `forward` message. This looks at only a few bytes,
 * because decoding every frame would slow simulations down.
 */
function isForwardFrame(bytes: Uint8Array): boolean {
  return (
    bytes[messageKindOffset] === forwardFrame[messageKindOffset] &&
    bytes[headerBytes] === forwardFrame[headerBytes] &&
    headerBytes + readU32(bytes, 0) === bytes.length
  );
}

function requestsIn(bytes: Uint8Array): readonly ClientRequest[] {
  const reader = new FrameReader(bytes.length);
  reader.push(bytes);
  const frame = reader.next();
  return frame?.kind === 'message' && frame.message.kind === 'forward' ? frame.message.requests : [];
}
