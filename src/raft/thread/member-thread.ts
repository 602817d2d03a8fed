/**
 * The thread that runs a member. It receives `MemberThreadData` at startup and exchanges messages with `ThreadedMember` in the application thread.
 */
import { parentPort, workerData } from 'node:worker_threads';
import { present } from '../../base/assert.ts';
import { asChaosError, failure, success } from '../../base/errors.ts';
import type { Application } from '../driver/application-queue.ts';
import type { DriverTrace } from '../driver/driver-ports.ts';
import type { Place } from '../driver/waiting-requests.ts';
import { LocalMember } from '../local-member.ts';
import type { ProtocolHooks } from '../member.ts';
import { realWorld } from '../real-world.ts';
import type { RequestOptions } from '../requests/retry.ts';
import { dataOfError, errorOfData } from './errors.ts';
import type { MemberThreadData, ToApplication, ToMember, View } from './messages.ts';
import { Outbox } from './outbox.ts';
import { PieceStreams } from './pieces.ts';

/**
 * The maximum staleness of `status` and `metrics` in the application thread, in milliseconds. They also precede every batch of messages, so they are
 * never older than a response, delivery or notice that the application has seen.
 */
const viewEveryMs = 20;
/**
 * How long the application's event loop may be blocked before this node hands leadership to another node, in milliseconds. Work that runs only on the
 * leader would otherwise be stalled for the whole cluster.
 */
const longestSleepMs = 5000;

const port = present(parentPort, 'this module runs in a thread');
const { settings, hooks, stored } = workerData as MemberThreadData;
// Flush only after all microtasks in this event loop turn have run, because they may add more items.
const outbox = new Outbox<ToApplication>(port, (flush) => queueMicrotask(() => process.nextTick(flush)), currentView);
const streams = new PieceStreams(outbox);
let lastStream = 0;

/**
 * The member thread's stand-in for the application. It forwards every delivered message to the application thread and never pushes back. The
 * application thread queues the messages until it can apply them.
 */
class RemoteApplication implements Application {
  readonly #restoring = new Map<number, () => void>();
  #position = 0;
  /** The highest message position that this thread has reported in an answer to a request. */
  #answered = 0;

  answered(position: number): void {
    this.#answered = Math.max(this.#answered, position);
  }

  deliver(deliveries: Parameters<Application['deliver']>[0]): number {
    const [first] = deliveries;
    if (first === undefined) return 0;
    const indices = deliveries.map(({ index }) => index);
    const payloads = deliveries.map(({ payload }) => payload);
    const message = { type: 'deliver', position: first.position, indices, payloads } as const;
    // Deliveries can normally wait a few milliseconds to be batched. But if a request has already been answered with a position that the application
    // has not received, its caller is blocked on this delivery, so send it immediately.
    if (this.#answered > this.#position) outbox.add(message);
    else outbox.addCalmly(message);
    this.#position = first.position + deliveries.length - 1;
    return deliveries.length;
  }

  /** Requests a snapshot from the application. The snapshot covers exactly the messages delivered so far. */
  snapshot(): AsyncIterable<Uint8Array> {
    const stream = ++lastStream;
    outbox.add({ type: 'snapshot', stream });
    return streams.take(stream);
  }

  restore(): never {
    throw new Error('`restoreFrom` takes its place');
  }

  restoreFrom = async (pieces: AsyncIterable<Uint8Array>, position: number): Promise<void> => {
    this.#position = position;
    const stream = ++lastStream;
    streams.offer(stream, pieces);
    await new Promise<void>((resolve) => {
      this.#restoring.set(stream, resolve);
      outbox.add({ type: 'restore', position, stream });
    });
  };

  restored(stream: number): void {
    this.#restoring.get(stream)?.();
    this.#restoring.delete(stream);
  }
}

let status: View['status'] = null;

function currentView(): ToApplication {
  const metrics = member.metrics();
  // A stopped node keeps its last status, because the batch may have deliveries before its `ended`.
  if (metrics.up === 1) status = member.status();
  return { type: 'view', view: { status, metrics } };
}

const application = new RemoteApplication();
const { ports, ...world } = realWorld(settings.tls, settings.path);
const custom: ProtocolHooks = hooks === null ? {} : (await import(hooks.module)).createHooks(hooks.data, ports.clock);

function trace(boot: number): DriverTrace {
  const observer = custom.trace?.(boot);
  return {
    stepped: (before, after, events, effects) => {
      outbox.flushWithin(viewEveryMs);
      observer?.stepped(before, after, events, effects);
    },
    message: (...args) => observer?.message(...args),
  };
}

const member = new LocalMember(settings, { ...world, ports: { ...ports, ...custom, trace } }, application, {
  noticed: (what, code, count) => outbox.add({ type: 'noticed', what, code, count }),
  leaderChanged: (change) => outbox.add({ type: 'leader-changed', change }),
  dropped: (index) => outbox.add({ type: 'dropped', index }),
  ended: (error) => outbox.add({ type: 'ended', error: dataOfError(error) }),
  failed: (error) => outbox.add({ type: 'failed', error: dataOfError(error) }),
});

function refuse(call: number, error: unknown): void {
  outbox.add({ type: 'refused', call, error: dataOfError(asChaosError(error, 'the thread of a Raft node')) });
}

function answer(call: number, asked: Promise<Place>): void {
  asked.then(
    ({ index, position }) => {
      application.answered(position);
      const { last } = outbox;
      if (last?.type !== 'placed') {
        outbox.add({ type: 'placed', calls: [call], places: [index, position] });
        return;
      }
      last.calls.push(call);
      last.places.push(index, position);
    },
    (error) => refuse(call, error),
  );
}

function call({ call, method, parameters }: ToMember & { readonly type: 'call' }): void {
  if (method === 'ask' || method === 'read') {
    answer(call, (member[method] as (...all: readonly unknown[]) => Promise<Place>)(...parameters));
    return;
  }
  const carriedOut =
    method === 'start'
      ? member.start(() => stored)
      : (member[method] as (...all: readonly unknown[]) => Promise<unknown>)(...parameters);
  carriedOut.then(
    (result) => outbox.add({ type: 'done', call, result }),
    (error) => refuse(call, error),
  );
}

/** When the outstanding liveness probe was sent to the application's event loop; null if no probe is outstanding. */
let askedMs: number | null = null;

setInterval(() => {
  if (askedMs === null) {
    askedMs = performance.now();
    outbox.add({ type: 'are-you-awake' });
  } else if (performance.now() - askedMs > longestSleepMs) {
    void member.handOver();
  }
}, 1000).unref();

port.on('message', (messages: readonly ToMember[]) => {
  for (const message of messages) {
    switch (message.type) {
      case 'broadcast':
        for (const [at, payload] of message.payloads.entries()) {
          const options: RequestOptions = { timeoutMs: message.timeoutsMs[at] as number, isIdempotent: false };
          answer(message.calls[at] as number, member.ask({ type: 'broadcast', payload, stamp: null }, options));
        }
        break;
      case 'call':
        call(message);
        break;
      case 'restored':
        application.restored(message.stream);
        break;
      case 'certificates':
        member.keepCertificates(success(message.tls));
        break;
      case 'no-certificates':
        member.keepCertificates(failure(errorOfData(message.error)));
        break;
      case 'awake':
        askedMs = null;
        break;
      default:
        streams.received(message);
    }
  }
});
