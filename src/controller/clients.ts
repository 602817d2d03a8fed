import { assert } from '../base/assert.ts';
import { type Clock, type Timer, toDelayMs } from '../base/ports/clock.ts';
import type { Random, SeekableRandom } from '../base/random.ts';
import type { NewOperation } from '../history/operation.ts';
import type { Client, Completion, Invocation } from '../system/tested-node.ts';
import type { IdleClient, WorkloadRun } from '../workload/workload.ts';
import { AvoidedNodes, isAnswered } from './avoided-nodes.ts';
import type { ScriptedOperation } from './script.ts';

export type RecordOperation = (operation: NewOperation) => void;

/**
 * Called when a client asks the workload for its next operation. `isEmptyCall` is true if the workload had none to give. Such calls are reported too,
 * because asking may change the workload's state, so a replay has to repeat them.
 */
export type OperationAsked = (operation: ScriptedOperation, isEmptyCall: boolean) => void;

export interface ClientsPorts {
  readonly clock: Clock;
  readonly random: Random;
  readonly record: RecordOperation;
  readonly workload: WorkloadRun;
  readonly workloadRandom: SeekableRandom;
  /** Opens a client. `isPatient` is true for every other worker of a node. */
  readonly open: (node: string, isPatient: boolean) => Client;
  /** Called whenever a client asks the workload for its next operation. */
  readonly asked?: OperationAsked | undefined;
}

export interface ClientSettings {
  readonly nodes: readonly string[];
  /** Total operations per second across all clients. */
  readonly rate: number;
  /** The number of clients that perform all kinds of operations. */
  readonly concurrency: number;
  /** The number of additional read-only clients. They keep reading from a node while the other clients are blocked on writes. */
  readonly readers: number;
}

/**
 * A worker performs one operation at a time, and appears in the history as a numbered process. An operation with an unknown outcome may still be in
 * flight, so the worker then continues with a new process number and new client connections.
 */
interface Worker {
  /** The worker's zero-based index. Read-only workers come last. */
  readonly number: number;
  readonly onlyReads: boolean;
  process: number;
  /** The current process's open clients, by node. */
  readonly clients: Map<string, Client>;
  lastNode: string;
  busy: boolean;
  operations: number;
  /** A scripted operation that came due while the worker was busy, to be run after the current one. Null if there is none. */
  next: (() => void) | null;
}

/**
 * A run's clients. Operations start at random intervals, at the requested mean rate, on any idle worker. If all workers are busy, the operation
 * waits.
 *
 * If there are at least as many workers as nodes, each worker is pinned to one node. Otherwise, the workers rotate through the nodes.
 */
export class Clients {
  readonly #ports: ClientsPorts;
  readonly #settings: ClientSettings;
  readonly #workers: Worker[];
  readonly #waiting: ((worker: Worker) => void)[] = [];
  /**
   * The random stream for picking idle workers after the load has ended. It is separate from the main stream, which a normal run draws from during
   * the load but a scripted replay does not. This way, the replay picks the same workers as the original run.
   */
  readonly #randomAfterLoad: Random;
  readonly #avoided: AvoidedNodes;
  #timer: Timer | null = null;
  #running = false;
  #due = 0;
  #startNs = 0;
  #nextNs = 0;
  #onIdle: (() => void) | null = null;

  constructor(ports: ClientsPorts, settings: ClientSettings) {
    this.#ports = ports;
    this.#settings = settings;
    this.#avoided = new AvoidedNodes(ports.clock);
    this.#randomAfterLoad = ports.random.fork('after the load');
    const { concurrency, readers } = settings;
    const count = concurrency + (ports.workload.nextRead === undefined ? 0 : readers);
    this.#workers = Array.from({ length: count }, (_, number) => ({
      number,
      onlyReads: number >= concurrency,
      process: number,
      clients: new Map(),
      lastNode: '',
      busy: false,
      operations: 0,
      next: null,
    }));
  }

  start(): void {
    this.#running = true;
    this.#startNs = this.#ports.clock.nowNs();
    this.#nextNs = this.#startNs;
    this.#scheduleNext();
  }

  /**
   * Performs a script's operations at their recorded times. If operations come due while their worker is busy, the first of them runs when the worker
   * is free, and the rest are skipped.
   */
  follow(script: readonly ScriptedOperation[]): void {
    this.#running = true;
    const { clock, workloadRandom } = this.#ports;
    this.#startNs = clock.nowNs();
    for (const { atNs, client, node, onlyReads, random } of script) {
      const worker = this.#workers[client];
      if (worker === undefined) continue;
      const begin = (): void => {
        if (!this.#running) return;
        if (worker.busy) {
          worker.next ??= begin;
          return;
        }
        workloadRandom.setState(random);
        this.#begin(worker, node, onlyReads);
      };
      // Use `soon` so that operations completing at this same instant are handled first. In the original run, such a completion may be what freed
      // this worker.
      clock.setTimer(toDelayMs(atNs), () => clock.soon(begin));
    }
  }

  /**
   * Stops the load. Clients still perform any cleanup operation that the workload requires, such as releasing a lock they hold. Resolves once all
   * operations have completed.
   */
  stop(): Promise<void> {
    this.#running = false;
    this.#timer?.cancel();
    for (const worker of this.#workers) if (!worker.busy) this.#doOwed(worker);
    return this.#ports.clock.promise((resolve) => {
      this.#onIdle = resolve;
      this.#checkIdle();
    });
  }

  /** Performs one operation against a node, using an idle worker. Used after the load has ended. */
  perform(node: string, invocation: Invocation): Promise<Completion> {
    return this.#ports.clock.promise((resolve) => {
      const begin = (worker: Worker): void => this.#invoke(worker, node, invocation, resolve);
      const idle = this.#workers.filter(({ busy }) => !busy);
      if (idle.length === 0) this.#waiting.push(begin);
      else begin(this.#randomAfterLoad.pick(idle));
    });
  }

  /** Closes all clients. No operations may be performed afterwards. */
  close(): void {
    for (const worker of this.#workers) this.#closeClients(worker);
  }

  #scheduleNext(): void {
    // Intervals between operations are uniformly distributed between 0 and twice the mean, as in Jepsen's `stagger`.
    this.#nextNs += Math.round((this.#ports.random.fraction() * 2e9) / this.#settings.rate);
    // Schedule relative to the previous operation's planned time rather than the current time. Otherwise, late timers would lower the rate.
    const delayMs = Math.max(0, this.#nextNs - this.#ports.clock.nowNs()) / 1e6;
    this.#timer = this.#ports.clock.setTimer(delayMs, () => {
      if (!this.#running) return;
      this.#due = Math.min(this.#due + 1, this.#workers.length);
      this.#beginDue();
      this.#scheduleNext();
    });
  }

  #beginDue(): void {
    while (this.#running && this.#due > 0) {
      const idle = this.#workers.filter((each) => !each.busy && this.#nodeOf(each) !== null);
      if (idle.length === 0) return;
      const worker = this.#ports.random.pick(idle);
      this.#due--;
      if (this.#beginNext(worker)) continue;
      // The workload has no operation for this worker, but may have one for another.
      this.#workers.some((other) => !other.busy && other !== worker && this.#beginNext(other));
    }
  }

  /** Starts the worker's next operation. Returns false if none is available right now. */
  #beginNext(worker: Worker): boolean {
    const node = this.#nodeOf(worker);
    if (node === null) return false;
    worker.operations++;
    return this.#begin(worker, node, worker.onlyReads);
  }

  #begin(worker: Worker, idleNode: string, onlyReads: boolean): boolean {
    const node = this.#ports.workload.owed?.(worker.number) === undefined ? idleNode : worker.lastNode;
    const client = this.#idleClient(worker, node);
    const atNs = this.#ports.clock.nowNs() - this.#startNs;
    const random = this.#ports.workloadRandom.getState();
    const invocation = onlyReads ? this.#ports.workload.nextRead?.(client) : this.#ports.workload.next(client);
    const isEmptyCall = typeof invocation !== 'object';
    this.#ports.asked?.({ atNs, client: worker.number, node, onlyReads, random }, isEmptyCall);
    if (isEmptyCall) return false;
    this.#invoke(worker, node, invocation, () => {
      const { next } = worker;
      worker.next = null;
      if (next === null) this.#beginDue();
      else next();
    });
    return true;
  }

  #idleClient({ number }: Worker, node: string): IdleClient {
    return {
      number,
      node,
      busyClients: this.#workers.filter(({ busy }) => busy).length,
      elapsedMs: (this.#ports.clock.nowNs() - this.#startNs) / 1e6,
      random: this.#ports.workloadRandom,
    };
  }

  /**
   * Picks the node for the worker's next operation. With at least as many workers as nodes, each worker is pinned to one node. Otherwise, it rotates
   * through them. Nodes that recently failed to respond are skipped. Returns null if that leaves none.
   */
  #nodeOf({ number, operations, onlyReads }: Worker): string | null {
    const { nodes, concurrency } = this.#settings;
    if (onlyReads || concurrency >= nodes.length) return this.#unlessAvoided(nodes[number % nodes.length]);
    for (let turn = operations; turn < operations + nodes.length; turn++) {
      const node = this.#unlessAvoided(nodes[(number + turn * concurrency) % nodes.length]);
      if (node !== null) return node;
    }
    return null;
  }

  #unlessAvoided(node: string | undefined): string | null {
    return node === undefined || this.#avoided.has(node) ? null : node;
  }

  #invoke(worker: Worker, node: string, invocation: Invocation, done: (completion: Completion) => void): void {
    assert(!worker.busy, 'a process does one operation at a time');
    worker.busy = true;
    worker.lastNode = node;
    const { process } = worker;
    const startNs = this.#ports.clock.nowNs();
    this.#ports.record({ type: 'invoke', process, ...invocation, node });
    const client = this.#clientOf(worker, node);
    client.invoke(invocation, (completion) => {
      this.#ports.workload.completed?.(invocation, completion, worker.number);
      this.#avoided.ended(node, startNs, client.failedToConnect !== true && isAnswered(completion));
      const key = invocation.key === undefined ? {} : { key: invocation.key };
      const value = completion.value === undefined ? { value: invocation.value } : {};
      this.#ports.record({ process, f: invocation.f, ...key, ...value, ...completion, node });
      const owes = this.#ports.workload.owed?.(worker.number) !== undefined;
      // Switch to a new process number and new clients if the outcome is unknown. Do the same if the operation failed and the worker still has
      // cleanup to do, such as releasing a lock.
      if (completion.type === 'info' || (owes && completion.type === 'fail')) this.#retire(worker);
      worker.busy = false;
      if (!this.#running) this.#doOwed(worker);
      if (!worker.busy) this.#waiting.shift()?.(worker);
      done(completion);
      this.#checkIdle();
    });
  }

  #doOwed(worker: Worker): void {
    const owed = this.#ports.workload.owed?.(worker.number);
    if (owed !== undefined) this.#invoke(worker, worker.lastNode, owed, () => undefined);
  }

  #clientOf(worker: Worker, node: string): Client {
    const known = worker.clients.get(node);
    if (known !== undefined) return known;
    const client = this.#ports.open(node, Math.floor(worker.number / this.#settings.nodes.length) % 2 === 0);
    worker.clients.set(node, client);
    return client;
  }

  /**
   * Gives a worker a new process number and new clients.
   *
   * The worker may still have cleanup to do, such as releasing a lock. Closing the old clients ends their sessions, which may release the lock too.
   * So the cleanup operation is recorded as invoked before the close, with an unknown outcome.
   */
  #retire(worker: Worker): void {
    const { number, lastNode: node } = worker;
    const { workload, record } = this.#ports;
    worker.process += this.#workers.length;
    const { process } = worker;
    const owed = workload.owed?.(number);
    if (owed !== undefined) record({ type: 'invoke', process, ...owed, node });
    this.#closeClients(worker);
    if (owed === undefined) return;
    const error = { code: 'client-closed', message: 'the client was closed instead, which may have the same effect' };
    workload.completed?.(owed, { type: 'info', error }, number);
    record({ type: 'info', process, ...owed, error, node });
    worker.process += this.#workers.length;
  }

  #closeClients({ clients }: Worker): void {
    for (const client of clients.values()) client.close();
    clients.clear();
  }

  #checkIdle(): void {
    if (this.#onIdle !== null && this.#workers.every((worker) => !worker.busy)) {
      this.#onIdle();
      this.#onIdle = null;
    }
  }
}
