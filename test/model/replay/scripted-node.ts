import { setImmediate } from 'node:timers/promises';
import { assert, present } from '../../../src/base/assert.ts';
import { concatBytes } from '../../../src/base/bytes.ts';
import { type Callback, success } from '../../../src/base/errors.ts';
import type { Clock, Timer } from '../../../src/base/ports/clock.ts';
import type { Random } from '../../../src/base/random.ts';
import { messageNumberOf } from '../../../src/model/raft/deliveries.ts';
import { type DiskContent, decodeMessages, encodeMessages } from '../../../src/model/raft/disk.ts';
import type { Protocol } from '../../../src/model/raft/scope.ts';
import type { Application } from '../../../src/raft/driver/application-queue.ts';
import { RaftDriver } from '../../../src/raft/driver/driver.ts';
import type { Step, TimerName } from '../../../src/raft/protocol/events.ts';
import type { Message, Request } from '../../../src/raft/protocol/messages.ts';
import type { ProtocolConfig, State } from '../../../src/raft/protocol/state.ts';
import type { TransportEvents } from '../../../src/raft/transport/transport.ts';
import { ScriptedDisk } from './scripted-disk.ts';

/**
 * Timers are identified by their delay. The clock never advances, and a remainder below a
 * millisecond does not keep a driver's timer from firing. Election timeouts back off after failed
 * elections.
 */
const delaysMs = { election: 0.01, voteResend: 0.4, heartbeat: 0.005, request: 3 } as const;

/** One incarnation of a node: the library's real driver with a scripted clock, disk and network. */
export class ScriptedNode {
  readonly #driver: RaftDriver;
  readonly #disk: ScriptedDisk;
  readonly #timers = new Map<TimerName, () => void>();
  /** The driver's end-of-turn callbacks. */
  readonly #endOfTurnTasks: (() => void)[] = [];
  /** Read by the driver after each turn: changed to have it take a snapshot. */
  readonly #settings: { snapshotEvery: number | null };
  /** The state that a mutant recovers from disk, until its first step. */
  #recovered: State | null;
  #messages: number[] = [];
  #transport: TransportEvents | null = null;
  #failed: string | null = null;

  constructor(
    config: ProtocolConfig,
    boot: number,
    disk: DiskContent,
    { step, recover }: Protocol,
    send: (to: string, message: Message) => void,
  ) {
    this.#disk = new ScriptedDisk(disk);
    this.#recovered = recover(config, this.#disk.durableState, 0).state;
    const timing = {
      electionTimeoutMs: [delaysMs.election, delaysMs.voteResend] as const,
      heartbeatIntervalMs: delaysMs.heartbeat,
    };
    const bytes = {
      maxCommittedBytes: Number.POSITIVE_INFINITY,
      snapshotBytes: Number.POSITIVE_INFINITY,
      fixedIntervalEntries: Number.POSITIVE_INFINITY,
      requestTimeoutMs: Number.POSITIVE_INFINITY,
      maxChunkBytes: config.chunkBytes,
      maxUnappliedBytes: Number.POSITIVE_INFINITY,
    };
    const settings = { config, boot, hasLog: false, timing, snapshotEvery: null as number | null, ...bytes };
    this.#settings = settings;
    const fromRecovered: Step = (state, event) => {
      const before = this.#recovered ?? state;
      this.#recovered = null;
      return step(before, event);
    };
    const ports = {
      clock: this.#clock(),
      random: minRandom,
      storage: this.#disk,
      transport: {
        start: (events: TransportEvents, done: Callback<void>) => {
          this.#transport = events;
          done(success(undefined));
        },
        setPeers: () => undefined,
        backloggedPeers: () => [],
        joinLog: () => true,
        formationObstacle: () => null,
        send,
        stop: () => undefined,
      },
      step: fromRecovered,
    };
    this.#driver = new RaftDriver(settings, ports, this.#application(), {
      onNotice: () => undefined,
      onFailure: (error) => {
        assert(error.code === 'invariant-violation', () => `the driver stopped for something else: ${error.message}`);
        this.#failed = error.message;
      },
      trace: null,
    });
    this.#driver.start((started) => assert(started.ok, 'a scripted node starts'));
    this.#settle();
  }

  get state(): State {
    return this.#recovered ?? present(this.#driver.state, 'the node has started');
  }

  get failed(): string | null {
    return this.#failed;
  }

  /** The state of its application: the messages, by number. */
  get messages(): readonly number[] {
    return this.#messages;
  }

  get disk(): ScriptedDisk {
    return this.#disk;
  }

  receive(from: string, message: Message): void {
    present(this.#transport, 'the node has started').onReceived(from, message, '');
    this.#settle();
  }

  timeout(name: TimerName): void {
    const fire = present(this.#timers.get(name), `the timer ${name} is set`);
    this.#timers.delete(name);
    fire();
    // A timer whose deadline was moved only sets itself again.
    if (this.#timers.has(name)) {
      this.timeout(name);
    }
    this.#settle();
  }

  request(request: Request): void {
    this.#driver.request(request, delaysMs.request, () => undefined);
    this.#settle();
  }

  read(): void {
    this.#driver.readBarrier(delaysMs.request, () => undefined);
    this.#settle();
  }

  /**
   * The driver checks at the end of each turn whether a snapshot is due, so this triggers an empty
   * turn.
   */
  takeSnapshot(): void {
    // Overdue, so that it is taken also while one is being sent.
    this.#settings.snapshotEvery = 0.01;
    this.receive(this.state.config.id, { kind: 'prevote', term: 0, granted: false });
    this.#settings.snapshotEvery = null;
  }

  sync(count: number): void {
    this.#disk.sync(count);
    this.#settle();
  }

  storeSnapshot(index: number): void {
    this.#disk.storeSnapshot(index);
    this.#settle();
  }

  /** The disk keeps this many pending writes, and the snapshot up to this index, if any. */
  crash(keptWrites: number, keptSnapshot: number | null): void {
    this.#driver.stop();
    this.#disk.crash(keptWrites, keptSnapshot);
  }

  /** Waits for the driver's asynchronous work, such as restoring a snapshot in chunks. */
  async settled(): Promise<void> {
    await setImmediate();
    this.#settle();
  }

  #settle(): void {
    for (let next = this.#endOfTurnTasks.shift(); next !== undefined; next = this.#endOfTurnTasks.shift()) {
      next();
    }
  }

  #application(): Application {
    return {
      deliver: (deliveries) => {
        this.#messages = [...this.#messages, ...deliveries.map(({ payload }) => messageNumberOf(payload))];
        return deliveries.length;
      },
      snapshot: () => encodeMessages(this.#messages),
      restore: async (chunks) => {
        const parts: Uint8Array[] = [];
        for await (const chunk of chunks) {
          parts.push(chunk);
        }
        this.#messages = decodeMessages(concatBytes(parts));
      },
    };
  }

  #clock(): Clock {
    return {
      nowNs: () => 0,
      wallMs: () => 0,
      setTimer: (delayMs, fire): Timer => {
        const isElection = delayMs >= delaysMs.election && delayMs < delaysMs.voteResend;
        const otherName = delayMs === delaysMs.heartbeat ? 'heartbeat' : null;
        const name = isElection ? 'election' : otherName;
        if (name !== null) {
          this.#timers.set(name, fire);
        }
        return {
          cancel: () => {
            if (name !== null && this.#timers.get(name) === fire) {
              this.#timers.delete(name);
            }
          },
        };
      },
      soon: (callback) => {
        this.#endOfTurnTasks.push(callback);
      },
      promise: (executor) => new Promise(executor),
    };
  }
}

/** Always returns the minimum, because random values do not matter here. */
const minRandom: Random = {
  integer: (low) => low,
  fraction: () => 0,
  pick: (items) => present(items[0], 'there is one'),
  shuffle: (items) => [...items],
  fork: () => minRandom,
};
