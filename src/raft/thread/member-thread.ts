/**
 * The thread that runs a member. It receives `MemberThreadData` at startup and exchanges messages with `ThreadedMember` in the application thread.
 */
import { parentPort, workerData } from 'node:worker_threads';
import { present } from '../../base/assert.ts';
import { asChaosError, failure, success } from '../../base/errors.ts';
import type { Application } from '../driver/application-queue.ts';
import type { DriverTrace } from '../driver/driver-ports.ts';
import type { LogPosition } from '../driver/pending-calls.ts';
import { LocalMember } from '../local-member.ts';
import type { ProtocolHooks } from '../member.ts';
import { realEnvironment } from '../real-environment.ts';
import type { RequestOptions } from '../requests/retry.ts';
import { ChunkStreams } from './chunk-streams.ts';
import { deserializeError, serializeError } from './errors.ts';
import type { MemberCommand, MemberMessage, MemberThreadData, MemberView } from './messages.ts';
import { Outbox } from './outbox.ts';

/**
 * The maximum staleness of `status` and `metrics` in the application thread, in milliseconds. They also precede every batch of messages, so they are
 * never older than a response, delivery or notice that the application has seen.
 */
const viewIntervalMs = 20;
/**
 * How long the application's event loop may be blocked before this node hands leadership to another node, in milliseconds. Work that runs only on the
 * leader would otherwise be stalled for the whole cluster.
 */
const maxBlockedMs = 5000;

const port = present(parentPort, 'this module must run in a worker thread');
const { settings, hooks, stored } = workerData as MemberThreadData;
// Flush only after all microtasks in this event loop turn have run, because they may add more items.
const outbox = new Outbox<MemberMessage>(port, (flush) => queueMicrotask(() => process.nextTick(flush)), currentView);
const streams = new ChunkStreams(outbox);
let lastStream = 0;

/**
 * The member thread's stand-in for the application. It forwards every delivered message to the application thread and never pushes back. The
 * application thread queues the messages until it can apply them.
 */
class RemoteApplication implements Application {
  readonly #restoring = new Map<number, () => void>();
  #position = 0;
  /** The highest message position that this thread has reported in a response to a request. */
  #repliedPosition = 0;

  onReplied(position: number): void {
    this.#repliedPosition = Math.max(this.#repliedPosition, position);
  }

  deliver(deliveries: Parameters<Application['deliver']>[0]): number {
    const [first] = deliveries;
    if (first === undefined) return 0;
    const indices = deliveries.map(({ index }) => index);
    const payloads = deliveries.map(({ payload }) => payload);
    const message = { type: 'deliver', position: first.position, indices, payloads } as const;
    // Deliveries can normally wait a few milliseconds to be batched. But if a request has already been answered with a position that the application
    // has not received, its caller is blocked on this delivery, so send it immediately.
    if (this.#repliedPosition > this.#position) outbox.add(message);
    else outbox.addDeferred(message);
    this.#position = first.position + deliveries.length - 1;
    return deliveries.length;
  }

  /** Requests a snapshot from the application. The snapshot covers exactly the messages delivered so far. */
  snapshot(): AsyncIterable<Uint8Array> {
    const stream = ++lastStream;
    outbox.add({ type: 'snapshot', stream });
    return streams.read(stream);
  }

  restore(): never {
    throw new Error('not supported: use `restoreFrom`');
  }

  restoreFrom = async (chunks: AsyncIterable<Uint8Array>, position: number): Promise<void> => {
    this.#position = position;
    const stream = ++lastStream;
    streams.offer(stream, chunks);
    await new Promise<void>((resolve) => {
      this.#restoring.set(stream, resolve);
      outbox.add({ type: 'restore', position, stream });
    });
  };

  onRestored(stream: number): void {
    this.#restoring.get(stream)?.();
    this.#restoring.delete(stream);
  }
}

let status: MemberView['status'] = null;

function currentView(): MemberMessage {
  const metrics = member.metrics();
  // Keep the last status once the node has stopped, because this batch may still contain deliveries that precede the `stopped` message.
  if (metrics.up === 1) status = member.status();
  return { type: 'view', view: { status, metrics } };
}

const application = new RemoteApplication();
const { ports, ...environment } = realEnvironment(settings.tls, settings.path);
const custom: ProtocolHooks = hooks === null ? {} : (await import(hooks.module)).createHooks(hooks.data, ports.clock);

function trace(boot: number): DriverTrace {
  const observer = custom.trace?.(boot);
  return {
    onStep: (before, after, events, effects) => {
      outbox.flushWithin(viewIntervalMs);
      observer?.onStep(before, after, events, effects);
    },
    onMessage: (...args) => observer?.onMessage(...args),
  };
}

const member = new LocalMember(settings, { ...environment, ports: { ...ports, ...custom, trace } }, application, {
  onNotice: (message, code, count) => outbox.add({ type: 'notice', message, code, count }),
  onLeaderChange: (change) => outbox.add({ type: 'leader-changed', change }),
  onCompacted: (index) => outbox.add({ type: 'compacted', index }),
  onStopped: (error) => outbox.add({ type: 'stopped', error: serializeError(error) }),
  onFailure: (error) => outbox.add({ type: 'failed', error: serializeError(error) }),
});

function sendError(call: number, error: unknown): void {
  outbox.add({ type: 'rejected', call, error: serializeError(asChaosError(error, 'Raft worker thread')) });
}

function sendPosition(call: number, result: Promise<LogPosition>): void {
  result.then(
    ({ index, position }) => {
      application.onReplied(position);
      const { last } = outbox;
      if (last?.type !== 'committed') {
        outbox.add({ type: 'committed', calls: [call], positions: [index, position] });
        return;
      }
      last.calls.push(call);
      last.positions.push(index, position);
    },
    (error) => sendError(call, error),
  );
}

function call({ call, method, parameters }: MemberCommand & { readonly type: 'call' }): void {
  if (method === 'submit' || method === 'read') {
    sendPosition(call, (member[method] as (...args: readonly unknown[]) => Promise<LogPosition>)(...parameters));
    return;
  }
  const completion =
    method === 'start'
      ? member.start(() => stored)
      : (member[method] as (...args: readonly unknown[]) => Promise<unknown>)(...parameters);
  completion.then(
    (result) => outbox.add({ type: 'done', call, result }),
    (error) => sendError(call, error),
  );
}

/** When the outstanding liveness probe was sent to the application's event loop; null if no probe is outstanding. */
let pingSentMs: number | null = null;

setInterval(() => {
  if (pingSentMs === null) {
    pingSentMs = performance.now();
    outbox.add({ type: 'ping' });
  } else if (performance.now() - pingSentMs > maxBlockedMs) {
    void member.stepDown();
  }
}, 1000).unref();

port.on('message', (messages: readonly MemberCommand[]) => {
  for (const message of messages) {
    switch (message.type) {
      case 'broadcast':
        for (const [index, payload] of message.payloads.entries()) {
          const options: RequestOptions = { timeoutMs: message.timeoutsMs[index] as number, isIdempotent: false };
          sendPosition(
            message.calls[index] as number,
            member.submit({ type: 'broadcast', payload, stamp: null }, options),
          );
        }
        break;
      case 'call':
        call(message);
        break;
      case 'restored':
        application.onRestored(message.stream);
        break;
      case 'certificates':
        member.reloadCertificates(success(message.tls));
        break;
      case 'certificate-error':
        member.reloadCertificates(failure(deserializeError(message.error)));
        break;
      case 'pong':
        pingSentMs = null;
        break;
      default:
        streams.onMessage(message);
    }
  }
});
