import { Worker } from 'node:worker_threads';
import { asChaosError, ChaosError, type Outcome } from '../../base/errors.ts';
import { type Clock, nowMs } from '../../base/ports/clock.ts';
import type { TlsOptions } from '../../base/ports/network.ts';
import { builtModule } from '../../base/real/built-module.ts';
import type { StoredPosition } from '../config.ts';
import type { CheckedConfig } from '../config-checks.ts';
import { ApplicationQueue } from '../driver/application-queue.ts';
import type { Place } from '../driver/waiting-requests.ts';
import { brokenInvariant, type RaftError, stoppedError } from '../errors.ts';
import type { LocalApplication } from '../local-application.ts';
import { type MemberEvents, type MemberPort, notStarted, startedTwice } from '../local-member.ts';
import type { ThreadHooks } from '../member.ts';
import { type MemberMetrics, Meter } from '../metrics.ts';
import type { Configuration, NodeId, Request } from '../protocol/messages.ts';
import type { Recovery } from '../recovery.ts';
import type { RequestOptions } from '../requests/retry.ts';
import { dataOfError, errorOfData } from './errors.ts';
import type { MemberThreadData, Method, ToApplication, ToMember, View } from './messages.ts';
import { Outbox } from './outbox.ts';
import { PieceStreams } from './pieces.ts';

interface Call {
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: ChaosError) => void;
  /** The time at which the request times out. */
  readonly endMs: number;
}

const beforeStart: View = {
  status: null,
  metrics: new Meter().metrics({
    ...{ isUp: false, state: null, snapshots: null },
    disk: { writes: 0, writesMs: 0, waitingMs: 0 },
  }),
};

/**
 * A member that runs the protocol, log, connections and timers in a dedicated thread, so that the application's event loop cannot block them. The
 * state machine and the callers remain in the application thread.
 */
export class ThreadedMember implements MemberPort {
  readonly #settings: CheckedConfig;
  readonly #hooks: ThreadHooks | null;
  readonly #clock: Clock;
  readonly #application: LocalApplication<unknown>;
  readonly #events: MemberEvents;
  readonly #queue: ApplicationQueue;
  readonly #outbox: Outbox<ToMember>;
  readonly #streams: PieceStreams;
  readonly #calls = new Map<number, Call>();
  #lastCall = 0;
  #thread: Worker | null = null;
  #view = beforeStart;
  /** The position of the last message received from the member thread. */
  #received = 0;
  /** The error that all further calls fail with; null until the node has stopped. */
  #ended: RaftError | null = null;

  constructor(
    settings: CheckedConfig,
    hooks: ThreadHooks | null,
    clock: Clock,
    application: LocalApplication<unknown>,
    events: MemberEvents,
  ) {
    this.#settings = settings;
    this.#hooks = hooks;
    this.#clock = clock;
    this.#application = application;
    this.#events = events;
    this.#queue = new ApplicationQueue(application, clock, (act) => this.#guarded(act));
    const port = { postMessage: (items: unknown, buffers: ArrayBuffer[]) => this.#thread?.postMessage(items, buffers) };
    this.#outbox = new Outbox(port as Worker, setImmediate);
    this.#streams = new PieceStreams(this.#outbox);
  }

  async start(begin: () => StoredPosition): Promise<void> {
    if (this.#thread !== null || this.#ended !== null) throw startedTwice();
    try {
      this.#thread = this.#newThread({ settings: this.#settings, hooks: this.#hooks, stored: begin() });
      await this.#call('start', []);
    } catch (error) {
      this.#end(stoppedError(asChaosError(error, 'start'), true));
      await this.#thread?.terminate();
      throw error;
    }
  }

  running(): void {
    this.status();
  }

  ask(request: Request, options: RequestOptions): Promise<Place> {
    const { timeoutMs, isIdempotent } = options;
    const isPlain = request.type === 'broadcast' && request.stamp === null && request.ofTerm === undefined;
    if (!isPlain || isIdempotent) return this.#call('ask', [request, options], timeoutMs);
    return this.#asked(timeoutMs, (call) => {
      const { last } = this.#outbox;
      if (last?.type === 'broadcast') {
        last.calls.push(call);
        last.timeoutsMs.push(timeoutMs);
        last.payloads.push(request.payload);
      } else {
        this.#outbox.add({ type: 'broadcast', calls: [call], timeoutsMs: [timeoutMs], payloads: [request.payload] });
      }
    });
  }

  read(timeoutMs: number): Promise<Place> {
    return this.#call('read', [timeoutMs], timeoutMs);
  }

  backup(path: string, timeoutMs: number): Promise<Recovery> {
    return this.#call('backup', [path, timeoutMs]);
  }

  async transferLeadership(to: NodeId, timeoutMs: number): Promise<void> {
    await this.#call('transferLeadership', [to, timeoutMs]);
  }

  async changeMembership(members: Configuration, timeoutMs: number): Promise<void> {
    await this.#call('changeMembership', [members, timeoutMs]);
  }

  status(): NonNullable<View['status']> {
    const { status } = this.#view;
    if (this.#ended !== null) throw this.#ended;
    if (status === null) throw notStarted();
    return status;
  }

  metrics(): MemberMetrics {
    return this.#view.metrics;
  }

  keepCertificates(read: Outcome<TlsOptions>): void {
    if (read.ok) this.#outbox.add({ type: 'certificates', tls: read.value });
    else this.#outbox.add({ type: 'no-certificates', error: dataOfError(read.error) });
  }

  async stop(handOver: boolean): Promise<void> {
    const thread = this.#thread;
    if (thread !== null) {
      const stop = (call: number) => this.#outbox.add({ type: 'call', call, method: 'stop', parameters: [handOver] });
      await this.#answerTo(stop).catch((error: unknown) => {
        // The disk is hung. The member thread will exit as soon as the disk responds, but must not keep the process alive in the meantime.
        if (error instanceof ChaosError && error.code === 'hanging-disk') {
          thread.unref();
          throw error;
        }
      });
      await thread.terminate();
    }
    this.#end(stoppedError(null, true));
  }

  #newThread(data: MemberThreadData): Worker {
    const module = new URL(builtModule(new URL(threadModule, import.meta.url).href));
    // The member thread does not need the program's command-line options, such as loaders.
    const thread = new Worker(module, { workerData: data, execArgv: [] });
    thread.on('message', (messages: readonly ToApplication[]) => {
      for (const message of messages) this.#take(message);
    });
    thread.on('error', (error) => this.#fail(brokenThread(error)));
    thread.on('exit', () => {
      this.#fail(brokenThread(new Error('it has ended by itself')));
      this.#refuseAll(stoppedError(null, false));
      this.#thread = null;
    });
    return thread;
  }

  #take(message: ToApplication): void {
    switch (message.type) {
      case 'deliver': {
        const { position, indices, payloads } = message;
        const deliveries = indices.map((index, at) => ({
          index,
          position: position + at,
          payload: payloads[at] as Uint8Array,
        }));
        this.#received = position + indices.length - 1;
        this.#guarded(() => this.#queue.deliver(deliveries));
        return;
      }
      case 'placed':
        for (const [at, call] of message.calls.entries()) {
          const [index, position] = message.places.slice(2 * at, 2 * at + 2) as [number, number];
          this.#placed(call, { index, position });
        }
        return;
      case 'done':
        this.#taken(message.call)?.resolve(message.result);
        return;
      case 'refused':
        this.#taken(message.call)?.reject(errorOfData(message.error));
        return;
      case 'snapshot':
        this.#queue.inOrder(() => this.#guarded(() => this.#offerSnapshot(message.stream)));
        return;
      case 'restore':
        this.#restore(message);
        return;
      case 'dropped':
        this.#queue.inOrder(() => this.#events.dropped(message.index));
        return;
      case 'noticed':
        this.#events.noticed(message.what, message.code, message.count);
        return;
      case 'leader-changed':
        this.#events.leaderChanged(message.change);
        return;
      case 'view':
        this.#view = message.view;
        return;
      case 'ended':
        this.#end(errorOfData(message.error) as RaftError);
        return;
      case 'failed':
        this.#events.failed(errorOfData(message.error));
        void this.stop(false).catch(() => {});
        return;
      case 'are-you-awake':
        this.#outbox.add({ type: 'awake' });
        return;
      default:
        this.#streams.received(message);
    }
  }

  #offerSnapshot(stream: number): void {
    const state = this.#application.snapshot();
    this.#streams.offer(stream, state instanceof Uint8Array ? whole(state) : state);
  }

  #restore({ position, stream }: ToApplication & { readonly type: 'restore' }): void {
    const pieces = this.#streams.take(stream);
    this.#received = position;
    this.#guarded(() => this.#queue.restore(position, pieces, () => this.#outbox.add({ type: 'restored', stream })));
  }

  /**
   * Resolves a request with its log index and position. First waits for the application to apply all messages that arrived before this answer,
   * because the caller expects to see their effects.
   */
  #placed(call: number, place: Place): void {
    const taken = this.#taken(call);
    if (taken === undefined) return;
    if (this.#application.position >= this.#received) {
      taken.resolve(place);
      return;
    }
    const leftMs = Math.max(0, taken.endMs - nowMs(this.#clock));
    this.#application.applied(this.#received, leftMs).then(
      () => taken.resolve(place),
      // The request succeeded in the cluster, and only the wait for the application to catch up has failed. Mark the error as indefinite, so that the
      // caller does not assume that the request had no effect.
      (error: RaftError) => taken.reject(error.indefinite()),
    );
  }

  #call<Result>(method: Method, parameters: readonly unknown[], timeoutMs = 0): Promise<Result> {
    return this.#asked(timeoutMs, (call) => this.#outbox.add({ type: 'call', call, method, parameters }));
  }

  async #asked<Result>(timeoutMs: number, ask: (call: number) => void): Promise<Result> {
    if (this.#ended !== null) throw this.#ended;
    if (this.#thread === null) throw notStarted();
    return await this.#answerTo(ask, timeoutMs);
  }

  #answerTo<Result>(ask: (call: number) => void, timeoutMs = 0): Promise<Result> {
    return new Promise<unknown>((resolve, reject) => {
      const call = ++this.#lastCall;
      this.#calls.set(call, { resolve, reject, endMs: nowMs(this.#clock) + timeoutMs });
      ask(call);
    }) as Promise<Result>;
  }

  #taken(call: number): Call | undefined {
    const taken = this.#calls.get(call);
    this.#calls.delete(call);
    return taken;
  }

  #refuseAll(error: RaftError): void {
    for (const { reject } of this.#calls.values()) reject(error);
    this.#calls.clear();
  }

  /** Runs `act`, which calls into the application. If `act` throws, the node fails. */
  #guarded(act: () => void): void {
    if (this.#ended !== null) return;
    try {
      act();
    } catch (error) {
      this.#fail(error instanceof ChaosError ? error : brokenInvariant(error));
    }
  }

  #fail(error: ChaosError): void {
    if (this.#ended !== null) return;
    this.#end(stoppedError(error, true));
    this.#refuseAll(stoppedError(error, false));
    this.#events.failed(error);
    void this.stop(false).catch(() => {});
  }

  #end(error: RaftError): void {
    this.#ended ??= error;
    this.#events.ended(this.#ended);
  }
}

async function* whole(state: Uint8Array): AsyncGenerator<Uint8Array> {
  yield state;
}

function brokenThread(error: Error): ChaosError {
  return new ChaosError('broken-thread', `the thread of the node has failed: ${error.message}`, {
    remedy:
      'Start the node again. If the module of the thread is missing, because a bundler has left it out, leave out `thread`.',
    cause: error,
  });
}

const threadModule = import.meta.url.endsWith('.ts') ? './member-thread.ts' : './member-thread.js';
