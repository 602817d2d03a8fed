import { Worker } from 'node:worker_threads';
import { asChaosError, ChaosError, type Outcome } from '../../base/errors.ts';
import { type Clock, nowMs } from '../../base/ports/clock.ts';
import type { TlsOptions } from '../../base/ports/network.ts';
import { builtModule } from '../../base/real/built-module.ts';
import type { StoredPosition } from '../config.ts';
import type { ResolvedRaftConfig } from '../config-validation.ts';
import { ApplicationQueue } from '../driver/application-queue.ts';
import type { LogPosition } from '../driver/pending-calls.ts';
import { invariantError, type RaftError, stoppedError } from '../errors.ts';
import type { LocalApplication } from '../local-application.ts';
import { alreadyStartedError, type MemberEvents, type MemberPort, notStartedError } from '../local-member.ts';
import type { ThreadHooks } from '../member.ts';
import { type MemberMetrics, MetricsCollector } from '../metrics.ts';
import type { Configuration, NodeId, Request } from '../protocol/messages.ts';
import type { Recovery } from '../recovery.ts';
import type { RequestOptions } from '../requests/retry.ts';
import { ChunkStreams } from './chunk-streams.ts';
import { deserializeError, serializeError } from './errors.ts';
import type { MemberCommand, MemberMessage, MemberMethod, MemberThreadData, MemberView } from './messages.ts';
import { Outbox } from './outbox.ts';

interface PendingCall {
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: ChaosError) => void;
  /** The time at which the request times out. */
  readonly deadlineMs: number;
}

const initialView: MemberView = {
  status: null,
  metrics: new MetricsCollector().collect({
    isUp: false,
    state: null,
    snapshots: null,
    disk: { writes: 0, writesMs: 0, oldestCallAgeMs: 0 },
  }),
};

/**
 * A member that runs the protocol, log, connections and timers in a dedicated thread, so that the application's event loop cannot block them. The
 * state machine and the callers remain in the application thread.
 */
export class ThreadedMember implements MemberPort {
  readonly #settings: ResolvedRaftConfig;
  readonly #hooks: ThreadHooks | null;
  readonly #clock: Clock;
  readonly #application: LocalApplication<unknown>;
  readonly #events: MemberEvents;
  readonly #queue: ApplicationQueue;
  readonly #outbox: Outbox<MemberCommand>;
  readonly #streams: ChunkStreams;
  readonly #calls = new Map<number, PendingCall>();
  #lastCall = 0;
  #thread: Worker | null = null;
  #view = initialView;
  /** The position of the last message received from the member thread. */
  #receivedPosition = 0;
  /** The error that all further calls fail with; null until the node has stopped. */
  #endError: RaftError | null = null;

  constructor(
    settings: ResolvedRaftConfig,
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
    this.#queue = new ApplicationQueue(application, clock, (task) => this.#runGuarded(task));
    const port = { postMessage: (items: unknown, buffers: ArrayBuffer[]) => this.#thread?.postMessage(items, buffers) };
    this.#outbox = new Outbox(port as Worker, setImmediate);
    this.#streams = new ChunkStreams(this.#outbox);
  }

  async start(loadStoredPosition: () => StoredPosition): Promise<void> {
    if (this.#thread !== null || this.#endError !== null) throw alreadyStartedError();
    try {
      this.#thread = this.#spawnThread({ settings: this.#settings, hooks: this.#hooks, stored: loadStoredPosition() });
      await this.#call('start', []);
    } catch (error) {
      this.#markStopped(stoppedError(asChaosError(error, 'start'), true));
      await this.#thread?.terminate();
      throw error;
    }
  }

  assertRunning(): void {
    this.status();
  }

  submit(request: Request, options: RequestOptions): Promise<LogPosition> {
    const { timeoutMs, isIdempotent } = options;
    const isPlain = request.type === 'broadcast' && request.stamp === null && request.leaderTerm === undefined;
    if (!isPlain || isIdempotent) return this.#call('submit', [request, options], timeoutMs);
    return this.#sendIfRunning(timeoutMs, (call) => {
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

  read(timeoutMs: number): Promise<LogPosition> {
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

  status(): NonNullable<MemberView['status']> {
    const { status } = this.#view;
    if (this.#endError !== null) throw this.#endError;
    if (status === null) throw notStartedError();
    return status;
  }

  metrics(): MemberMetrics {
    return this.#view.metrics;
  }

  reloadCertificates(loaded: Outcome<TlsOptions>): void {
    if (loaded.ok) this.#outbox.add({ type: 'certificates', tls: loaded.value });
    else this.#outbox.add({ type: 'certificate-error', error: serializeError(loaded.error) });
  }

  async stop(graceful: boolean): Promise<void> {
    const thread = this.#thread;
    if (thread !== null) {
      const stop = (call: number) => this.#outbox.add({ type: 'call', call, method: 'stop', parameters: [graceful] });
      await this.#sendCall(stop).catch((error: unknown) => {
        // The disk is hung. The member thread will exit as soon as the disk responds, but must not keep the process alive in the meantime.
        if (error instanceof ChaosError && error.code === 'hanging-disk') {
          thread.unref();
          throw error;
        }
      });
      await thread.terminate();
    }
    this.#markStopped(stoppedError(null, true));
  }

  #spawnThread(data: MemberThreadData): Worker {
    const module = new URL(builtModule(new URL(threadModule, import.meta.url).href));
    // The member thread does not need the program's command-line options, such as loaders.
    const thread = new Worker(module, { workerData: data, execArgv: [] });
    thread.on('message', (messages: readonly MemberMessage[]) => {
      for (const message of messages) this.#onMessage(message);
    });
    thread.on('error', (error) => this.#fail(threadFailedError(error)));
    thread.on('exit', () => {
      this.#fail(threadFailedError(new Error('it exited unexpectedly')));
      this.#rejectAll(stoppedError(null, false));
      this.#thread = null;
    });
    return thread;
  }

  #onMessage(message: MemberMessage): void {
    switch (message.type) {
      case 'deliver': {
        const { position, indices, payloads } = message;
        const deliveries = indices.map((index, offset) => ({
          index,
          position: position + offset,
          payload: payloads[offset] as Uint8Array,
        }));
        this.#receivedPosition = position + indices.length - 1;
        this.#runGuarded(() => this.#queue.deliver(deliveries));
        return;
      }
      case 'committed':
        for (const [offset, call] of message.calls.entries()) {
          const [index, position] = message.positions.slice(2 * offset, 2 * offset + 2) as [number, number];
          this.#resolveWithPosition(call, { index, position });
        }
        return;
      case 'done':
        this.#takeCall(message.call)?.resolve(message.result);
        return;
      case 'rejected':
        this.#takeCall(message.call)?.reject(deserializeError(message.error));
        return;
      case 'snapshot':
        this.#queue.enqueue(() => this.#runGuarded(() => this.#offerSnapshot(message.stream)));
        return;
      case 'restore':
        this.#restore(message);
        return;
      case 'compacted':
        this.#queue.enqueue(() => this.#events.onCompacted(message.index));
        return;
      case 'notice':
        this.#events.onNotice(message.message, message.code, message.count);
        return;
      case 'leader-changed':
        this.#events.onLeaderChange(message.change);
        return;
      case 'view':
        this.#view = message.view;
        return;
      case 'stopped':
        this.#markStopped(deserializeError(message.error) as RaftError);
        return;
      case 'failed':
        this.#events.onFailure(deserializeError(message.error));
        void this.stop(false).catch(() => {});
        return;
      case 'ping':
        this.#outbox.add({ type: 'pong' });
        return;
      default:
        this.#streams.onMessage(message);
    }
  }

  #offerSnapshot(stream: number): void {
    const state = this.#application.snapshot();
    this.#streams.offer(stream, state instanceof Uint8Array ? singleChunk(state) : state);
  }

  #restore({ position, stream }: MemberMessage & { readonly type: 'restore' }): void {
    const chunks = this.#streams.read(stream);
    this.#receivedPosition = position;
    this.#runGuarded(() => this.#queue.restore(position, chunks, () => this.#outbox.add({ type: 'restored', stream })));
  }

  /**
   * Resolves a request with its log index and position. First waits for the application to apply all messages that arrived before this answer,
   * because the caller expects to see their effects.
   */
  #resolveWithPosition(call: number, result: LogPosition): void {
    const pending = this.#takeCall(call);
    if (pending === undefined) return;
    if (this.#application.position >= this.#receivedPosition) {
      pending.resolve(result);
      return;
    }
    const remainingMs = Math.max(0, pending.deadlineMs - nowMs(this.#clock));
    this.#application.waitUntilApplied(this.#receivedPosition, remainingMs).then(
      () => pending.resolve(result),
      // The request succeeded in the cluster, and only the wait for the application to catch up has failed. Mark the error as indefinite, so that the
      // caller does not assume that the request had no effect.
      (error: RaftError) => pending.reject(error.toIndefinite()),
    );
  }

  #call<Result>(method: MemberMethod, parameters: readonly unknown[], timeoutMs = 0): Promise<Result> {
    return this.#sendIfRunning(timeoutMs, (call) => this.#outbox.add({ type: 'call', call, method, parameters }));
  }

  async #sendIfRunning<Result>(timeoutMs: number, send: (call: number) => void): Promise<Result> {
    if (this.#endError !== null) throw this.#endError;
    if (this.#thread === null) throw notStartedError();
    return await this.#sendCall(send, timeoutMs);
  }

  #sendCall<Result>(send: (call: number) => void, timeoutMs = 0): Promise<Result> {
    return new Promise<unknown>((resolve, reject) => {
      const call = ++this.#lastCall;
      this.#calls.set(call, { resolve, reject, deadlineMs: nowMs(this.#clock) + timeoutMs });
      send(call);
    }) as Promise<Result>;
  }

  #takeCall(call: number): PendingCall | undefined {
    const pending = this.#calls.get(call);
    this.#calls.delete(call);
    return pending;
  }

  #rejectAll(error: RaftError): void {
    for (const { reject } of this.#calls.values()) reject(error);
    this.#calls.clear();
  }

  /** Runs `task`, which calls into the application. If `task` throws, the node fails. */
  #runGuarded(task: () => void): void {
    if (this.#endError !== null) return;
    try {
      task();
    } catch (error) {
      this.#fail(error instanceof ChaosError ? error : invariantError(error));
    }
  }

  #fail(error: ChaosError): void {
    if (this.#endError !== null) return;
    this.#markStopped(stoppedError(error, true));
    this.#rejectAll(stoppedError(error, false));
    this.#events.onFailure(error);
    void this.stop(false).catch(() => {});
  }

  #markStopped(error: RaftError): void {
    this.#endError ??= error;
    this.#events.onStopped(this.#endError);
  }
}

async function* singleChunk(state: Uint8Array): AsyncGenerator<Uint8Array> {
  yield state;
}

function threadFailedError(error: Error): ChaosError {
  return new ChaosError('thread-failed', `the Raft worker thread failed: ${error.message}`, {
    remedy: 'Restart the node. If a bundler dropped the worker module, disable `thread`.',
    cause: error,
  });
}

const threadModule = import.meta.url.endsWith('.ts') ? './member-thread.ts' : './member-thread.js';
