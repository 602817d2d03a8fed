import { type Clock, sleep } from '../../src/base/ports/clock.ts';
import type { Random } from '../../src/base/random.ts';
import { RaftError } from '../../src/raft/errors.ts';
import type { Step } from '../../src/raft/protocol/events.ts';
import { Raft } from '../../src/raft/raft.ts';
import { memoryWorld } from '../../src/simulator/world/world.ts';
import { scaled } from '../support/scale.ts';
import { bytes } from './rafts.ts';

const names = ['n1', 'n2', 'n3'];
const loadMs = scaled(2000, 6000);

/**
 * Three members of a cluster on virtual time, each the public `Raft` with users that call all of
 * its methods, while nodes are killed, lose power, are paused, partitioned, moved and removed.
 * Returns the violated guarantees.
 */
export function violatedGuarantees(seed: number, step?: Step): Promise<readonly string[]> {
  const cluster = new BusyCluster(seed, step);
  return cluster.world.clock.drive(cluster.run());
}

class BusyCluster {
  readonly world;
  readonly #random: Random;
  readonly #step: Step | undefined;
  readonly #violations = new Set<string>();
  /** The state of each node: all messages, by position from 1. */
  readonly #states = new Map<string, string[]>();
  readonly #running = new Map<string, Raft<string>>();
  /** The address of each node now. */
  #peers: Readonly<Record<string, string>> = Object.fromEntries(names.map((name) => [name, `${name}:7000`]));
  #moves = 0;
  /** Each message's position or definite failure. Other messages have an unknown outcome. */
  readonly #outcomes = new Map<string, number | 'refused'>();
  #highestAcknowledged = 0;
  #isLoaded = true;

  constructor(seed: number, step: Step | undefined) {
    this.world = memoryWorld(seed);
    this.#random = this.world.random;
    this.#step = step;
  }

  async run(): Promise<readonly string[]> {
    const { clock } = this.world;
    await Promise.all(names.map((name) => this.#start(name)));
    while (clock.nowNs() < loadMs * 1e6) {
      await sleep(clock, this.#random.integer(100, 700));
      await this.#injectFault(this.#random.pick(names));
    }
    await sleep(clock, 3000);
    this.#isLoaded = false;
    await sleep(clock, 6000);
    this.#analyze();
    return [...this.#violations];
  }

  async #start(name: string): Promise<void> {
    const state: string[] = [];
    this.#states.set(name, state);
    const ports = this.world.host(name).start();
    const raft = new Raft<string>(
      {
        peers: this.#peers,
        self: name,
        listen: '0.0.0.0:7000',
        path: 'data',
        seed: 1,
        requestTimeoutMs: 2000,
        compaction: { snapshotEvery: 50, keptEntries: 10 },
        leaseClockDrift: 0.1,
        onFailure: (error) => this.#violations.add(`${name} failed: ${error.message}`),
        stateMachine: {
          apply: ({ position, payload }) => {
            const text = new TextDecoder().decode(payload);
            this.#expect(position === state.push(text), `${name} applied ${text} at another position than ${position}`);
            return `result of ${text}`;
          },
          snapshot: () => bytes(JSON.stringify(state)),
          restore: async (snapshot) => state.splice(0, state.length, ...JSON.parse(await snapshot.text())),
        },
      },
      { ...ports, ...(this.#step === undefined ? {} : { step: this.#step }) },
    );
    await raft.start();
    this.#running.set(name, raft);
    const incarnation = `${name}.${raft.status().boot}`;
    for (const use of [this.#apply, this.#send, this.#read]) {
      void use.call(this, raft, `${incarnation}.${use.name.slice(1)}`, ports.clock, state).catch((error: unknown) => {
        this.#expect(isStopped(error), `a user of ${name} was told ${error}`);
      });
    }
    void this.#listen(raft, name, state);
  }

  async #apply(raft: Raft<string>, user: string, clock: Clock): Promise<void> {
    for (let count = 1; this.#isLoaded; count++) {
      const text = `${user}.${count}`;
      try {
        const { position, result } = await raft.apply(bytes(text), { timeoutMs: this.#random.integer(50, 1500) });
        this.#acknowledge(text, position);
        this.#expect(result === `result of ${text}`, `${text} was answered with the ${result}`);
      } catch (error) {
        if (!(error instanceof RaftError) || error.code === 'stopped') {
          throw error;
        }
        if (error.position !== null) {
          this.#acknowledge(text, error.position);
        } else if (error.definite) {
          this.#outcomes.set(text, 'refused');
        }
      }
      await sleep(clock, this.#random.integer(0, 50));
    }
  }

  /** Sends each message of a session until it is acknowledged, however often that takes. */
  async #send(raft: Raft<string>, user: string, clock: Clock): Promise<void> {
    const session = await untilDone(clock, () => raft.openSession());
    for (let count = 1; this.#isLoaded; count++) {
      const text = `${user}.${count}`;
      const message = session.message(bytes(text));
      this.#acknowledge(
        text,
        await untilDone(clock, () => message.broadcast({ timeoutMs: this.#random.integer(20, 300) })),
      );
      await sleep(clock, this.#random.integer(0, 50));
    }
  }

  async #read(raft: Raft<string>, user: string, clock: Clock, state: readonly string[]): Promise<void> {
    while (this.#isLoaded) {
      const before = this.#highestAcknowledged;
      await untilDone(clock, () => raft.read({ timeoutMs: 500 }));
      this.#expect(state.length >= before, `${user} read up to ${state.length} after ${before} was acknowledged`);
      await sleep(clock, this.#random.integer(0, 60));
    }
  }

  async #listen(raft: Raft<string>, name: string, state: readonly string[]): Promise<void> {
    let expected = raft.status().position + 1;
    try {
      for await (const { position, payload } of raft.deliveries(expected)) {
        const text = new TextDecoder().decode(payload);
        const isNext = position === expected++ && state[position - 1] === text;
        this.#expect(isNext, `${name} delivered ${text} at ${position} to a reader who expected ${expected - 1}`);
      }
    } catch (error) {
      const isCompacted = error instanceof RaftError && error.code === 'compacted';
      this.#expect(isCompacted || isStopped(error), `a reader of ${name} was told ${error}`);
    }
  }

  async #injectFault(name: string): Promise<void> {
    const { clock, network } = this.world;
    const host = this.world.host(name);
    const others = names.filter((other) => other !== name);
    const fault = this.#random.pick([
      'kill',
      'power',
      'pause',
      'cut',
      'cut one way',
      'transfer',
      'move',
      'members',
    ] as const);
    const lastMs = this.#random.integer(100, 1500);
    switch (fault) {
      case 'kill':
      case 'power':
        if (fault === 'kill') {
          host.crash();
        } else {
          host.powerLoss();
        }
        await sleep(clock, lastMs);
        return await this.#start(name);
      case 'pause':
        host.pause();
        await sleep(clock, lastMs);
        return host.resume();
      case 'cut':
      case 'cut one way':
        for (const other of others) {
          network.cut(name, other);
          if (fault === 'cut') {
            network.cut(other, name);
          }
        }
        await sleep(clock, lastMs);
        for (const other of others) {
          network.heal(name, other);
          if (fault === 'cut') {
            network.heal(other, name);
          }
        }
        return;
      case 'transfer':
        await this.#running
          .get(name)
          ?.transferLeadership(this.#random.pick(others), { timeoutMs: lastMs })
          .catch(() => {});
        return;
      case 'move': {
        host.crash();
        const moved = `${name}-${++this.#moves}`;
        network.setAddress(name, moved);
        this.#peers = { ...this.#peers, [name]: `${moved}:7000` };
        return await this.#start(name);
      }
      case 'members': {
        const { [name]: _, ...voters } = this.#peers;
        const raft = this.#running.get(this.#random.pick(others));
        await raft
          ?.changeMembership({ voters }, { expected: raft.status().members, timeoutMs: lastMs })
          .catch(() => {});
        await sleep(clock, lastMs);
        // All nodes are up and connected now.
        await raft?.read({ timeoutMs: 10_000 });
        const error = await raft
          ?.changeMembership({ voters: this.#peers }, { expected: raft.status().members, timeoutMs: 10_000 })
          .then(() => null, String);
        this.#expect(error === null, `${name} did not become a voter again: ${error}`);
      }
    }
  }

  #acknowledge(text: string, position: number): void {
    this.#outcomes.set(text, position);
    this.#highestAcknowledged = Math.max(this.#highestAcknowledged, position);
  }

  #analyze(): void {
    const [log = [], ...others] = [...this.#states.values()];
    for (const state of others) {
      this.#expect(state.join() === log.join(), 'the nodes have different states');
    }
    this.#expect(new Set(log).size === log.length, 'a message was applied twice');
    const applied = new Set(log);
    for (const [text, outcome] of this.#outcomes) {
      if (outcome === 'refused') {
        this.#expect(!applied.has(text), `${text} was refused for certain, and applied`);
      } else {
        this.#expect(log[outcome - 1] === text, `${text} was acknowledged at ${outcome}, where another message is`);
      }
    }
    this.#expect(this.#outcomes.size > 300, `only ${this.#outcomes.size} messages were sent`);
  }

  #expect(holds: boolean, broken: string): void {
    if (!holds) {
      this.#violations.add(broken);
    }
  }
}

/** Retries after every error except `stopped`. */
async function untilDone<T>(clock: Clock, request: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await request();
    } catch (error) {
      if (!(error instanceof RaftError) || error.code === 'stopped') {
        throw error;
      }
      await sleep(clock, 10);
    }
  }
}

function isStopped(error: unknown): boolean {
  return error instanceof RaftError && error.code === 'stopped';
}
