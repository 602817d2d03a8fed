// The clients of a run: they take operations from the workload, send them to nodes, and record each
// invocation and completion. As in Jepsen, a process has at most one operation in flight, and its
// number is never used again after an unknown outcome. The checkers rely on both.
//
// A *worker* corresponds to a Jepsen worker thread, and opens a `Client` for each node that it
// uses. Workloads refer to a worker by its index, which they call the client number.

import { assert, present } from '../../base/assert.ts';
import { type Clock, type Timer, toDelayMs } from '../../base/ports/clock.ts';
import type { Random } from '../../base/random.ts';
import { recordEvent } from '../../history/events.ts';
import type { NewOperation, RecordOperation } from '../../history/operation.ts';
import type { TraitTable } from '../../history/operation-traits.ts';
import type { LoadLimit } from '../../nemesis/ports.ts';
import type { NodeDescriptor } from '../../system/cluster-info.ts';
import type { Client, Completion, Invocation } from '../../system/tested-node.ts';
import { type IdleClient, spareClient, type WorkloadRun } from '../../workload/workload.ts';
import type { PlannedOperation } from '../shrunk-run.ts';
import type { Bursts, SharedChoice } from './bursts.ts';
import { LeaderSearch } from './leader-search.ts';
import { NodeBackoff } from './node-backoff.ts';

/** Called with each operation of the main load. */
export type OperationListener = (operation: PlannedOperation) => void;

export interface ClientsDeps {
  readonly clock: Clock;
  /** Scales retry delays down for clusters with short election timeouts. The default is 1. */
  readonly timeScale?: number;
  readonly random: Random;
  readonly record: RecordOperation;
  readonly workload: WorkloadRun;
  /** Classifies operations, for example as writes or as local to one node. */
  readonly traits: TraitTable;
  readonly bursts: Bursts;
  /**
   * Opens a client for a node. A run has a short and a long operation timeout, and half of a node's
   * workers use the long one.
   */
  readonly openClient: (node: string, hasLongTimeout: boolean) => Client;
  /** Returns the nodes' current addresses, to resolve the leader hint of a `NotLeader` error. */
  readonly describeNodes: () => readonly NodeDescriptor[];
  readonly onOperation?: OperationListener | undefined;
}

interface WriteLimit extends LoadLimit {
  /** How many more writes may start. */
  count: number;
}

export interface ClientSettings {
  readonly nodes: readonly string[];
  /** Total operations per second across all clients. */
  readonly rate: number;
  /** The most operations that start in the same instant. Absent if they start one by one. */
  readonly burst?: number;
  /** The number of clients that perform all kinds of operations. */
  readonly concurrency: number;
  /**
   * The number of additional read-only clients. They keep reading from a node while the other
   * clients are blocked on writes.
   */
  readonly readers: number;
}

/** A pause in the load is recorded only if it lasts this long, to keep the history readable. */
const minRecordedPauseNs = 1e9;

/** The load of the closing phase. */
export interface ClosingLoad {
  readonly nodes: readonly string[];
  /**
   * How many operations start whenever none is in flight, besides those at the run's rate. It may
   * change at any time.
   */
  readonly eagerCount: number;
}

/**
 * A worker performs one operation at a time, and appears in the history as a numbered process. An
 * operation with an unknown outcome may still be in flight, so the worker then continues with a new
 * process number and new client connections.
 */
interface Worker {
  /**
   * The worker's zero-based index. Read-only workers come last. A workload with subscriptions, such
   * as watches, gets an extra worker with the index `spareClient`, which only `perform` uses.
   */
  readonly index: number;
  readonly isReadOnly: boolean;
  process: number;
  /** The current process's open clients, by node. */
  readonly clients: Map<string, Client>;
  /** The node that handled the last operation. Empty before the first. */
  lastNode: string;
  isBusy: boolean;
  operationCount: number;
  /**
   * A planned operation that came due while the worker was busy, to be run after the current one.
   * Null if there is none.
   */
  queued: (() => void) | null;
}

/**
 * A run's clients. Operations start at random intervals, at the requested mean rate, on any idle
 * worker. If all workers are busy, the operation waits.
 *
 * If there are at least as many workers as nodes, each worker is pinned to one node. Otherwise, the
 * workers rotate through the nodes.
 */
export class Clients {
  readonly #ports: ClientsDeps;
  readonly #settings: ClientSettings;
  readonly #workers: Worker[];
  /** The calls of `perform` that wait for an idle worker. */
  readonly #waiting: ((worker: Worker) => void)[] = [];
  /**
   * The random stream for the phases after the main load. During that load, a normal run draws from
   * the main stream but one with planned operations does not. With a separate stream, both pick the
   * same workers and times afterwards.
   */
  readonly #randomAfterLoad: Random;
  readonly #backoff: NodeBackoff;
  /** Retries an operation on other nodes if its node is not the leader. */
  readonly #search: LeaderSearch;
  #timer: Timer | null = null;
  /** While a nemesis restricts the load: the nodes to use, and how many more writes they get. */
  #limit: WriteLimit | null = null;
  /** The start of the current pause in writes. It is meaningful only while `#limit` is set. */
  #pausedSinceNs = 0;
  readonly #requestCounts = new Map<string, number>();
  #rateShare = 1;
  #isRunning = false;
  /** Null until the closing phase. */
  #closing: ClosingLoad | null = null;
  /** The operations whose time has come, and that wait for an idle worker. */
  #dueCount = 0;
  /** The random choice that the current burst's operations share, so that they use one key. */
  #shared: SharedChoice | undefined;
  #startNs = 0;
  #nextNs = 0;
  #onIdle: (() => void) | null = null;

  constructor(ports: ClientsDeps, settings: ClientSettings) {
    this.#ports = ports;
    this.#settings = settings;
    this.#backoff = new NodeBackoff(ports.clock, ports.timeScale);
    this.#search = new LeaderSearch(ports.clock, settings.nodes, ports.describeNodes);
    this.#randomAfterLoad = ports.random.fork('after the load');

    const { concurrency, readers } = settings;
    const count = concurrency + (ports.workload.nextRead === undefined ? 0 : readers);
    const spares = ports.workload.subscriptions === undefined ? 0 : 1;
    this.#workers = Array.from({ length: count + spares }, (_, index) => ({
      index: index < count ? index : spareClient,
      isReadOnly: index >= concurrency,
      process: index,
      clients: new Map(),
      lastNode: '',
      isBusy: false,
      operationCount: 0,
      queued: null,
    }));
  }

  start(): void {
    this.#isRunning = true;
    this.#startNs = this.#ports.clock.nowNs();
    this.#nextNs = this.#startNs;
    this.#scheduleNext();
  }

  /**
   * Performs these operations instead of random ones. If operations come due while their
   * worker is busy, the first of them runs when the worker is free, and the rest are skipped.
   */
  startPlanned(operations: readonly PlannedOperation[]): void {
    this.#isRunning = true;
    const { clock, bursts } = this.#ports;
    this.#startNs = clock.nowNs();

    for (const { atNs, client, node, isReadOnly, random, shared } of operations) {
      const worker = this.#workers[client];
      if (worker?.index !== client) {
        continue;
      }
      const start = (): void => {
        if (!this.#isRunning || this.#closing !== null) {
          return;
        }
        if (worker.isBusy) {
          worker.queued ??= start;
          return;
        }
        bursts.random.setState(random);
        this.#startOperation(worker, node, isReadOnly, shared);
      };
      clock.setTimer(toDelayMs(atNs), start);
    }
  }

  /**
   * Stops the load. Clients still perform any cleanup operation that the workload requires, such as
   * releasing a lock they hold. Resolves once all operations have completed.
   */
  stop(): Promise<void> {
    this.#isRunning = false;
    this.#timer?.cancel();
    this.#invokeIdleCleanups();
    return this.#ports.clock.promise((resolve) => {
      this.#onIdle = resolve;
      this.#notifyIfIdle();
    });
  }

  /**
   * Starts the load again after `stop`, with the same clients and connections. These operations use
   * no bursts, and are not reported to `onOperation`.
   */
  resume(load: ClosingLoad): void {
    this.#closing = load;
    this.#shared = undefined;
    this.#dueCount = 0;
    for (const worker of this.#workers) {
      worker.operationCount = 0;
      worker.queued = null;
    }

    this.#isRunning = true;
    this.#nextNs = this.#ports.clock.nowNs();
    this.#scheduleNext();
    this.#startDueOperations();
  }

  /** Restricts the load for a nemesis, or lifts the restriction if `limit` is null. */
  restrict(limit: LoadLimit | null): void {
    const nowNs = this.#ports.clock.nowNs();
    const durationNs = nowNs - this.#pausedSinceNs;
    if (this.#limit === null) {
      this.#pausedSinceNs = nowNs;
    } else if (limit?.nodes.length !== 0 && durationNs >= minRecordedPauseNs) {
      // The pause ends here, because the new limit, if any, lets clients use some node.
      recordEvent(this.#ports.record, 'load-pause', { durationNs });
      this.#pausedSinceNs = nowNs;
    }
    this.#limit = limit && { ...limit, count: limit.maxWrites ?? Number.POSITIVE_INFINITY };
    if (this.#rateShare < 1) {
      this.#dueCount = 0;
    }
  }

  throttle(share: number): void {
    this.#rateShare = share;
    // Planned operations have no timer.
    if (this.#isRunning && this.#timer !== null) {
      this.#timer.cancel();
      this.#nextNs = this.#ports.clock.nowNs();
      this.#scheduleNext();
    }
  }

  startNow(node: string): void {
    const worker = this.#workers.find((each) => !each.isBusy && this.#pickNode(each) === node);
    if (this.#isRunning && this.#timer !== null && worker !== undefined) {
      this.#startNextOperation(worker);
    }
  }

  get areOnlyReading(): boolean {
    return this.#limit?.onlyReads === true;
  }

  get isRestricted(): boolean {
    return this.#limit !== null;
  }

  requestCount(node: string): number {
    return this.#requestCounts.get(node) ?? 0;
  }

  /** Performs one operation against a node, using an idle worker. Used after the load has ended. */
  perform(node: string, invocation: Invocation, client?: number): Promise<Completion> {
    return this.#ports.clock.promise((resolve) => {
      const start = (worker: Worker): void => this.#invoke(worker, node, invocation, resolve);
      const idle = this.#workers.filter(({ isBusy }) => !isBusy);
      if (client !== undefined) {
        start(
          present(
            idle.find(({ index }) => index === client),
            `there is no idle client ${client}`,
          ),
        );
      } else if (idle.length === 0) {
        this.#waiting.push(start);
      } else {
        // Prefer workers without a subscription. An unknown outcome closes the worker's client,
        // which would end its subscription before it is checked.
        const subscribers = this.#ports.workload.subscriptions?.().map((each) => each.client) ?? [];
        const others = idle.filter(({ index }) => !subscribers.includes(index));
        start(this.#randomAfterLoad.pick(others.length > 0 ? others : idle));
      }
    });
  }

  /** Closes all clients. No operations may be performed afterwards. */
  close(): void {
    for (const worker of this.#workers) {
      this.#closeClients(worker);
    }
  }

  get #random(): Random {
    return this.#closing === null ? this.#ports.random : this.#randomAfterLoad;
  }

  get #areAllIdle(): boolean {
    return this.#workers.every((worker) => !worker.isBusy);
  }

  #scheduleNext(): void {
    const { bursts } = this.#ports;
    const random = this.#random;
    const burst = this.#closing === null ? this.#settings.burst : undefined;
    const rate = this.#settings.rate * this.#rateShare;
    const count = burst === undefined ? 1 : random.integer(2, burst);
    // Intervals between operations are uniformly distributed between 0 and twice the mean, as in
    // Jepsen's `stagger`.
    this.#nextNs += count * Math.round((random.fraction() * 2e9) / rate);

    // Schedule relative to the previous operation's planned time rather than the current time.
    // Otherwise, late timers would lower the rate.
    const delayMs = Math.max(0, this.#nextNs - this.#ports.clock.nowNs()) / 1e6;
    this.#timer = this.#ports.clock.setTimer(delayMs, () => {
      if (!this.#isRunning) {
        return;
      }
      if (burst !== undefined) {
        this.#shared = bursts.begin(random.integer(0, 0xffffffff));
      }
      this.#dueCount = Math.min(this.#dueCount + count, this.#workers.length);
      this.#startDueOperations();
      this.#scheduleNext();
    });
  }

  #startDueOperations(): void {
    if (this.#closing !== null && this.#areAllIdle) {
      this.#dueCount ||= Math.min(this.#closing.eagerCount, this.#workers.length);
    }

    while (this.#isRunning && this.#dueCount > 0) {
      const idle = this.#workers.filter((worker) => !worker.isBusy && this.#pickNode(worker) !== null);
      if (idle.length === 0) {
        return;
      }
      const worker = this.#random.pick(idle);
      this.#dueCount--;
      if (!this.#startNextOperation(worker)) {
        this.#startOnAnotherWorker(worker);
      }
    }
  }

  /** The workload had no operation for `skipped`, but may have one for another idle worker. */
  #startOnAnotherWorker(skipped: Worker): void {
    for (const worker of this.#workers) {
      if (!worker.isBusy && worker !== skipped && this.#startNextOperation(worker)) {
        return;
      }
    }
  }

  /** Starts the worker's next operation. Returns false if none is available right now. */
  #startNextOperation(worker: Worker): boolean {
    const node = this.#pickNode(worker);
    if (node === null) {
      return false;
    }
    worker.operationCount++;
    // A restriction to reads does not apply to a worker that has a lock to release.
    const isReadOnly = worker.isReadOnly || (this.areOnlyReading && !this.#needsCleanup(worker));
    return this.#startOperation(worker, node, isReadOnly, this.#shared);
  }

  /** Asks the workload for an operation, and invokes it. Returns false if there is none. */
  #startOperation(worker: Worker, pickedNode: string, isReadOnly: boolean, shared: SharedChoice | undefined): boolean {
    const { workload, bursts } = this.#ports;
    // A worker that holds something, such as a lock, stays with the node that granted it.
    const node = this.#needsCleanup(worker) ? worker.lastNode : pickedNode;
    const client = this.#idleClient(worker, node);

    const random = bursts.random.getState();
    const next = bursts.generate(shared, () => (isReadOnly ? workload.nextRead?.(client) : workload.next(client)));
    // If the workload has run out of operations in the closing phase, keep the load going with
    // `probe`, the operation that tests whether a node has recovered.
    const invocation = next === 'done' && this.#closing !== null && !isReadOnly ? workload.probe(node) : next;
    if (typeof invocation !== 'object') {
      return false;
    }
    if (this.#closing === null) {
      const atNs = this.#ports.clock.nowNs() - this.#startNs;
      this.#ports.onOperation?.({ atNs, client: worker.index, node, isReadOnly, random, shared });
    }

    this.#requestCounts.set(node, this.requestCount(node) + 1);
    // Count the operation against the write limit now, and take that back on completion unless it
    // was an acknowledged write.
    const limit = this.areOnlyReading ? null : this.#limit;
    if (limit !== null) {
      limit.count--;
      this.#pausedSinceNs = this.#ports.clock.nowNs();
    }
    this.#invoke(worker, node, invocation, ({ type }) => {
      if (limit !== null && (type !== 'ok' || !this.#ports.traits.isClusterWrite(invocation))) {
        limit.count++;
      }
      this.#continueLoad(worker);
    });
    return true;
  }

  /** Starts what was waiting for a worker to finish its operation. */
  #continueLoad(worker: Worker): void {
    const { queued } = worker;
    worker.queued = null;
    if (queued === null) {
      this.#startDueOperations();
    } else {
      queued();
    }
  }

  #idleClient({ index }: Worker, node: string): IdleClient {
    return {
      number: index,
      node,
      busyClients: this.#workers.filter(({ isBusy }) => isBusy).length,
      elapsedMs: (this.#ports.clock.nowNs() - this.#startNs) / 1e6,
      random: this.#ports.bursts.random,
    };
  }

  /**
   * Picks the node for the worker's next operation. With at least as many workers as nodes, each
   * worker is pinned to one node. Otherwise, it rotates through them. Nodes that recently failed to
   * respond are skipped. Returns null if that leaves none.
   */
  #pickNode(worker: Worker): string | null {
    const { index, operationCount, isReadOnly } = worker;
    const { nodes, concurrency } = this.#settings;
    if (index === spareClient) {
      return null;
    }
    // A restriction must not keep a client from releasing a lock for which the others wait.
    if (this.#limit !== null && this.#needsCleanup(worker)) {
      return worker.lastNode;
    }
    if (isReadOnly || concurrency >= nodes.length) {
      return this.#availableNode(nodes[index % nodes.length]);
    }
    for (let count = operationCount; count < operationCount + nodes.length; count++) {
      const node = this.#availableNode(nodes[(index + count * concurrency) % nodes.length]);
      if (node !== null) {
        return node;
      }
    }
    return null;
  }

  #availableNode(node: string | undefined): string | null {
    if (node === undefined || this.#closing?.nodes.includes(node) === false) {
      return null;
    }
    if (this.#limit !== null && (!this.#limit.nodes.includes(node) || this.#limit.count <= 0)) {
      return null;
    }
    return this.#backoff.isBackingOff(node) ? null : node;
  }

  #invoke(worker: Worker, node: string, invocation: Invocation, onComplete: (completion: Completion) => void): void {
    assert(!worker.isBusy, 'a process must have at most one operation in flight');
    worker.isBusy = true;
    const { process } = worker;
    const startNs = this.#ports.clock.nowNs();
    this.#ports.record({ type: 'invoke', process, ...recordedFields(invocation), node });

    const mustStayOnNode = this.#needsCleanup(worker) || this.#ports.traits.isLocal(invocation);
    const clientOf = (name: string): Client => this.#clientOf(worker, name);
    this.#search.invoke(node, invocation, mustStayOnNode, clientOf, (completion, responder, hasResponded) => {
      worker.lastNode = responder;
      this.#ports.workload.completed?.(invocation, completion, worker.index);
      this.#backoff.recordOutcome(node, startNs, hasResponded);
      this.#ports.record(toCompletionOperation(process, invocation, completion, responder));

      const needsCleanup = this.#needsCleanup(worker);
      // Switch to a new process number and new clients if the outcome is unknown. Do the same if
      // the operation failed and the worker still has cleanup to do, such as releasing a lock.
      if (completion.type === 'info' || (needsCleanup && completion.type === 'fail')) {
        this.#replaceProcess(worker);
      }

      // A cleanup has priority over the waiting calls of `perform`, and makes the worker busy
      // again.
      worker.isBusy = false;
      if (!this.#isRunning) {
        this.#invokeCleanup(worker);
      }
      if (!worker.isBusy) {
        this.#waiting.shift()?.(worker);
      }
      onComplete(responder === node ? completion : { ...completion, node: responder });
      this.#notifyIfIdle();
    });
  }

  /** Whether the worker holds something that it must give back, such as a lock. */
  #needsCleanup(worker: Worker): boolean {
    return this.#ports.workload.pendingCleanup?.(worker.index) !== undefined;
  }

  #invokeIdleCleanups(): void {
    for (const worker of this.#workers) {
      if (!worker.isBusy) {
        this.#invokeCleanup(worker);
      }
    }
  }

  #invokeCleanup(worker: Worker): void {
    const cleanup = this.#ports.workload.pendingCleanup?.(worker.index);
    if (cleanup !== undefined) {
      this.#invoke(worker, worker.lastNode, cleanup, () => undefined);
    }
  }

  #clientOf(worker: Worker, node: string): Client {
    const hasLongTimeout =
      worker.index === spareClient || Math.floor(worker.index / this.#settings.nodes.length) % 2 === 0;
    return worker.clients.getOrInsertComputed(node, () => this.#ports.openClient(node, hasLongTimeout));
  }

  /**
   * Gives a worker a new process number and new clients.
   *
   * The worker may still have cleanup to do, such as releasing a lock. Closing the old clients ends
   * their sessions, which may release the lock too. So the cleanup operation is recorded as invoked
   * before the close, with an unknown outcome.
   */
  #replaceProcess(worker: Worker): void {
    const { index, lastNode: node } = worker;
    const { workload, record } = this.#ports;
    worker.process += this.#workers.length;
    const { process } = worker;
    const cleanup = workload.pendingCleanup?.(index);
    if (cleanup !== undefined) {
      record({ type: 'invoke', process, ...recordedFields(cleanup), node });
    }
    this.#closeClients(worker);
    if (cleanup === undefined) {
      return;
    }

    const error = {
      code: 'client-closed',
      message: 'not sent, but closing the client may have had the same effect',
    };
    workload.completed?.(cleanup, { type: 'info', error }, index);
    record({ type: 'info', process, ...recordedFields(cleanup), error, node });
    worker.process += this.#workers.length;
  }

  #closeClients({ clients }: Worker): void {
    for (const client of clients.values()) {
      client.close();
    }
    clients.clear();
  }

  #notifyIfIdle(): void {
    if (this.#onIdle !== null && this.#areAllIdle) {
      this.#onIdle();
      this.#onIdle = null;
    }
  }
}

/**
 * Builds the history's record of a completion. It repeats the invocation's value if it has none.
 */
function toCompletionOperation(
  process: number,
  invocation: Invocation,
  completion: Completion,
  node: string,
): NewOperation {
  const key = invocation.key === undefined ? {} : { key: invocation.key };
  const value = completion.value === undefined ? { value: invocation.value } : {};
  return { process, f: invocation.f, ...key, ...value, ...completion, node };
}

/** Returns the fields that belong in the history, without any that the workload has added. */
function recordedFields({ f, key, value, final }: Invocation): Invocation {
  const keyField = key === undefined ? {} : { key };
  return final ? { f, ...keyField, value, final } : { f, ...keyField, value };
}
