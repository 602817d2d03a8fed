import { expect, it } from 'vitest';
import { sleep } from '../../../src/base/ports/clock.ts';
import { resolveConfig } from '../../../src/raft/config-validation.ts';
import { LeaderTaskRunner } from '../../../src/raft/driver/leadership.ts';
import { type Leadership, Raft, RaftError } from '../../../src/raft/index.ts';
import { virtualClock } from '../../../src/simulator/world/clock.ts';
import { memoryWorld } from '../../../src/simulator/world/world.ts';
import { bytes, recorder } from '../rafts.ts';
import { port } from '../transport/peers.ts';

const names = ['n1', 'n2', 'n3'];
const peers = Object.fromEntries(names.map((id) => [id, `${id}:${port}`]));

/** Three nodes whose leader writes its name and term into the log, again and again. */
class Workers {
  readonly world = memoryWorld(3);
  readonly leaderships = new Map<string, Leadership>();
  readonly #nodes = names.map((self) => {
    const { texts, machine: stateMachine } = recorder();
    const raft = new Raft({ peers, self, path: 'data', stateMachine }, this.world.host(self).start());
    const ended = raft.whileLeading(async (leadership) => {
      const { term, signal, apply } = leadership;
      this.leaderships.set(self, leadership);
      while (!signal.aborted) {
        await apply(bytes(`${term} ${self}`));
        await sleep(this.world.clock, 10);
      }
    });
    return { self, raft, texts, ended };
  });

  async start(): Promise<void> {
    await Promise.all(this.#nodes.map(({ raft }) => raft.start()));
  }

  node(self: string) {
    return this.#nodes.find((node) => node.self === self) ?? expect.unreachable(self);
  }

  /** The name of a node that works in a later term than `after`, once there is one. */
  async next(after = 0): Promise<string> {
    for (;;) {
      const [found] = [...this.leaderships].filter(([, { term, signal }]) => term > after && !signal.aborted);
      if (found !== undefined) {
        return found[0];
      }
      await sleep(this.world.clock, 10);
    }
  }

  async stop(): Promise<void> {
    await Promise.all(this.#nodes.map(({ raft }) => raft.stop()));
    await Promise.all(this.#nodes.map(({ ended }) => ended));
  }
}

async function deposed(apply: Promise<unknown>): Promise<void> {
  await expect(apply).rejects.toMatchObject({ code: 'deposed', definite: true, statusCode: 503 });
}

it('a leader-only job moves to the next leader, and the former leader is fenced', async () => {
  const workers = new Workers();
  const { world } = workers;
  const scenario = async () => {
    await workers.start();
    const first = await workers.next();
    const old = workers.leaderships.get(first)!;
    await sleep(world.clock, 200);

    // The first leader does not know at once that it has been deposed.
    const others = names.filter((name) => name !== first);
    for (const other of others) {
      world.network.cut(first, other);
      world.network.cut(other, first);
    }
    const second = await workers.next(old.term);
    expect(others).toContain(second);
    await sleep(world.clock, 2000);
    expect(old.signal.aborted).toBe(true);
    for (const other of others) {
      world.network.heal(first, other);
      world.network.heal(other, first);
    }
    await workers.node(first).raft.read();
    await deposed(old.apply(bytes('too late')));
    // Not even if the same node leads again.
    await workers.node(second).raft.transferLeadership(first);
    await workers.next(workers.leaderships.get(second)!.term);
    await deposed(old.apply(bytes('too late')));

    const { texts } = workers.node(second);
    const terms = texts.map((text) => Number(text.split(' ')[0]));
    expect(terms).toEqual(terms.toSorted((a, b) => a - b));
    expect(new Set(texts).size).toBe(new Set(terms).size);
    expect(new Set(texts).size).toBeGreaterThanOrEqual(3);
    await workers.stop();
  };
  await world.clock.drive(scenario());
});

it('an error has the HTTP status that tells a client whether to retry', () => {
  const statuses = [
    new RaftError('no-leader', '', true),
    new RaftError('timeout', '', false),
    new RaftError('too-large', '', true),
    new RaftError('bad-config', '', true),
  ].map(({ statusCode }) => statusCode);
  expect(statuses).toEqual([503, 504, 413, 400]);
});

it('a handover that is still pending does not delay the job of a later term', async () => {
  const clock = virtualClock();
  const settings = resolveConfig({ peers, self: 'n1', path: 'data' });
  const runner = new LeaderTaskRunner(clock, settings, {
    onEnded: () => {},
    onFailed: () => {},
    commitIndex: () => 0,
    // The successor has crashed, so it is never seen to lead.
    planHandover: () => () => sleep(clock, 60_000),
  });
  const terms: number[] = [];
  const failFirst = async (term: number) => expect(terms.push(term)).toBeGreaterThan(1);
  void runner.run(async () => {}, failFirst);

  runner.onLeaderChange(1);
  await clock.drive(sleep(clock, 1.5 * settings.timing.electionTimeoutMs[1]));
  runner.onLeaderChange(null);
  runner.onLeaderChange(3);
  await clock.drive(sleep(clock, 1));
  expect(terms).toEqual([1, 3]);
});
