// @module-tag integration

// Calls that meet a slow restore, a slow snapshot, a backlog of messages or a change of the leader.

import { describe, expect, it } from 'vitest';
import { sleep } from '../../src/base/ports/clock.ts';
import { Raft, type RaftConfig, type SnapshotReader } from '../../src/raft/index.ts';
import { memoryWorld } from '../../src/simulator/world/world.ts';
import { bytes, readAll, recorder } from './rafts.ts';

const compaction = { snapshotEvery: 10, keptEntries: 2 };
const idleMachine = { apply: () => {}, snapshot: () => bytes('state'), restore: readAll };

function scene(count: number) {
  const world = memoryWorld(1);
  const names = Array.from({ length: count }, (_, index) => `n${index + 1}`);
  const peers = Object.fromEntries(names.map((name) => [name, `${name}:7000`]));
  const start = async (self: string, more: Partial<RaftConfig>, ports = world.host(self).start()) => {
    const raft = new Raft({ peers, self, path: 'data', onNotice: () => {}, ...more }, ports);
    await raft.start();
    return raft;
  };
  const wait = (ms: number) => sleep(world.clock, ms);
  const lead = async (raft: Raft) => {
    while (raft.status().role !== 'leader') {
      await raft.transferLeadership(raft.status().self).catch(() => wait(100));
    }
  };
  /** Starts three nodes, of which the first leads and the last has the settings `more`. */
  const startThree = async (more: Partial<RaftConfig>, others: Partial<RaftConfig> = { stateMachine: idleMachine }) => {
    const rafts = await Promise.all([start('n1', others), start('n2', others), start('n3', more)]);
    await lead(rafts[0]);
    return rafts;
  };
  const setLinksOfN3 = (action: 'cut' | 'heal') => {
    for (const other of ['n1', 'n2']) {
      world.network[action]('n3', other);
      world.network[action](other, 'n3');
    }
  };
  return { world, start, startThree, wait, lead, setLinksOfN3 };
}

function simulate(count: number, work: (tools: ReturnType<typeof scene>) => Promise<void>): Promise<void> {
  const tools = scene(count);
  return tools.world.clock.drive(work(tools));
}

async function write(raft: Raft, count: number): Promise<void> {
  for (let written = 0; written < count; written++) {
    await raft.broadcast(bytes('x'));
  }
}

describe.each([false, true])('a new voter (force: %s)', (force) => {
  it.each(['succeeds', 'fails'])('stays a learner during a restore that %s', (ending) =>
    simulate(2, async ({ start, wait }) => {
      const n1 = await start('n1', { peers: { n1: 'n1:7000' }, compaction, stateMachine: idleMachine });
      await write(n1, 30);
      const restore = async (snapshot: SnapshotReader) => {
        await readAll(snapshot);
        await wait(5000);
        if (ending === 'fails') {
          throw new Error('no space for the database');
        }
      };
      const stateMachine = { apply: () => {}, async *snapshot() {}, restore };
      await start('n2', { join: true, stateMachine, onFailure: () => {} });

      const outcome = n1.addMember('n2', 'n2:7000', { force, timeoutMs: 60_000 }).then(
        () => 'added',
        ({ code }) => code,
      );
      await wait(4000);
      expect(n1.status().members[1]).toMatchObject({ id: 'n2', role: 'learner' });
      expect(await outcome).toBe(ending === 'fails' ? 'not-caught-up' : 'added');
      await write(n1, 1);
    }),
  );
});

it.each([undefined, 5000])(
  'a read and a new session wait once for a backlog of 5 s (its limit: %s bytes)',
  (maxUnappliedBytes) =>
    simulate(3, async ({ world, start, lead, wait }) => {
      const config = { stateMachine: idleMachine, assumeNew: ['n3'] };
      const [n1] = await Promise.all(['n1', 'n2'].map((name) => start(name, config)));
      await lead(n1!);
      const ports = {
        ...world.host('n3').start(),
        limits: maxUnappliedBytes === undefined ? {} : { maxUnappliedBytes },
      };
      const n3 = await start('n3', { stateMachine: { ...idleMachine, apply: () => ports.eventLoop.block(50) } }, ports);
      await n3.read();
      await Promise.all(Array.from({ length: 100 }, () => write(n1!, 1)));
      await wait(300);
      await write(n1!, 1);

      const outcomes = Promise.allSettled([n3.read(), n3.openSession()]);
      for (let round = 0; round < 20; round++) {
        await Promise.all([wait(500), ...Array.from({ length: 10 }, () => write(n1!, 1))]);
      }
      expect(await outcomes).toMatchObject([{ status: 'fulfilled' }, { status: 'fulfilled' }]);
    }),
);

it('a node ends its own snapshot before it restores one', () =>
  simulate(3, async ({ startThree, wait, setLinksOfN3 }) => {
    const calls: string[] = [];
    async function* snapshot() {
      calls.push('snapshot');
      try {
        for (;;) {
          yield bytes('row');
          await wait(200);
        }
      } finally {
        calls.push('end');
      }
    }
    const restore = (reader: SnapshotReader) => Promise.all([calls.push('restore'), readAll(reader)]);
    const stateMachine = { apply: () => {}, snapshot, restore };
    const [n1, , n3] = await startThree({ compaction, stateMachine }, { compaction, stateMachine: idleMachine });
    await write(n1, 12);
    await n3.read();
    setLinksOfN3('cut');
    await wait(5000);
    await write(n1, 50);
    setLinksOfN3('heal');
    await n3.read();
    expect(calls.slice(0, 3)).toEqual(['snapshot', 'end', 'restore']);
  }));

it('a slow backup keeps its snapshot while the node takes newer ones', () =>
  simulate(1, async ({ world, start, wait }) => {
    const ports = world.host('n1').start();
    const open = ports.disk.open.bind(ports.disk);
    ports.disk.open = (path, ...rest) =>
      void ports.clock.setTimer(path.includes('backup') ? 1000 : 0, () => open(path, ...rest));
    const n1 = await start(
      'n1',
      { compaction, stateMachine: { ...idleMachine, snapshot: () => new Uint8Array(1_100_000) } },
      ports,
    );
    await write(n1, 15);
    await wait(500);

    const backup = Promise.allSettled([n1.backup('backup')]);
    for (let round = 0; round < 12; round++) {
      await Promise.all([write(n1, 10), wait(250)]);
    }
    expect(await backup).toMatchObject([{ status: 'fulfilled' }]);
  }));

const stalledMachine = {
  apply: () => {},
  async *snapshot() {
    yield bytes('row');
    yield await new Promise<Uint8Array>(() => {});
  },
  restore: readAll,
};

it.each([
  [1, 1],
  [3, 0],
])('stalled snapshots on %i nodes, including the leader, cause %i handovers', (stalled, handovers) =>
  simulate(3, async ({ world, start, lead, wait }) => {
    const [n1] = await Promise.all(
      ['n1', 'n2', 'n3'].map((name, index) => {
        const ports = { ...world.host(name).start(), limits: { maxUnappliedBytes: 5000 } };
        const stateMachine = index < stalled ? stalledMachine : idleMachine;
        return start(name, { stateMachine, compaction: { ...compaction, snapshotBytes: 2000 } }, ports);
      }),
    );
    await lead(n1!);
    const { term } = n1!.status();
    for (let count = 0; count < 15; count++) {
      await n1!.broadcast(new Uint8Array(2000), { timeoutMs: 100 }).catch(() => {});
    }
    await wait(20_000);
    expect(n1!.status().term).toBe(term + handovers);
  }),
);

it('a hung backup destination does not depose a leader, and `stop` names it', () =>
  simulate(3, async ({ world, start, lead, wait }) => {
    const ports = world.host('n1').start();
    const open = ports.disk.open.bind(ports.disk);
    ports.disk.open = (path, ...rest) => (path.includes('backup') ? undefined : open(path, ...rest));
    const [n1] = await Promise.all([start('n1', {}, ports), start('n2', {}), start('n3', {})]);
    await lead(n1);
    n1.backup('backup').catch(() => {});
    await wait(8000);
    expect(n1.status()).toMatchObject({ role: 'leader', stalledDiskCall: null });
    await expect(n1.stop()).rejects.toThrow('a backup still ran');
  }));

it('a node fails if its stalled snapshot holds up a restore', () =>
  simulate(3, async ({ startThree, wait, setLinksOfN3 }) => {
    const failures: string[] = [];
    const [n1, , n3] = await startThree(
      { compaction, stateMachine: stalledMachine, onFailure: ({ message }) => void failures.push(message) },
      { compaction, stateMachine: idleMachine },
    );
    await write(n1, 12);
    await n3.read();
    setLinksOfN3('cut');
    await wait(5000);
    await write(n1, 50);
    setLinksOfN3('heal');
    await wait(70_000);
    expect(failures).toEqual([expect.stringContaining('snapshot has stalled')]);
  }));

it('a dead voter can be removed while a learner is restoring', () =>
  simulate(3, async ({ start, startThree, wait }) => {
    const settings = { compaction, stateMachine: idleMachine };
    const [n1, , n3] = await startThree(settings, settings);
    await write(n1, 30);
    const stateMachine = { ...stalledMachine, restore: () => wait(60_000) };
    await start('n4', { peers: { n4: 'n4:7000' }, join: true, stateMachine });
    const addition = n1.addMember('n4', 'n4:7000').catch(({ code }) => code);
    await Promise.all([n3.stop(), wait(100)]);
    await n1.removeMember('n3');
    expect(await addition).toBe('change-replaced');
  }));

it('a learner with a small steady lag is promoted', () =>
  simulate(2, async ({ world, start, wait }) => {
    const n1 = await start('n1', { peers: { n1: 'n1:7000' }, stateMachine: idleMachine });
    await write(n1, 50);
    const ports = world.host('n2').start();
    const apply = () => {
      ports.eventLoop.block(10);
      write(n1, 1).catch(() => {});
    };
    await start('n2', { join: true, stateMachine: { ...idleMachine, apply } }, ports);
    await n1.addMember('n2', 'n2:7000', { role: 'learner' });
    await wait(500);
    await n1.promoteMember('n2');
  }));

it('a wiped member is not added again, and neither is a removed one that is silent', () =>
  simulate(3, async ({ world, start, lead }) => {
    const ports = world.host('n3').start();
    const [n1, , n3] = await Promise.all([start('n1', {}), start('n2', {}), start('n3', {}, ports)]);
    await lead(n1);
    await write(n3, 5);
    await n3.stop();
    const wiped = await start('n3', { path: 'empty', join: true }, ports);
    const add = () => n1.addMember('n3', 'n3:7000').catch(({ code }) => code);
    expect(await add()).toBe('bad-membership');
    await wiped.stop();
    await n1.removeMember('n3');
    expect(await add()).toBe('not-caught-up');
    expect(n1.status().members).toHaveLength(2);
  }));

it.each(['broadcast', 'apply'] as const)('%s refuses a third argument', (method) =>
  simulate(1, async ({ start }) => {
    const n1 = await start('n1', { stateMachine: idleMachine });
    expect(await n1[method](bytes('x'), {}, 100 as never).catch(({ message }) => message)).toContain('third argument');
  }),
);

describe('the pipelined messages of a session', () => {
  it('are drained by a graceful stop, even if they must be sent again', () =>
    simulate(3, async ({ startThree }) => {
      const [, , n3] = await startThree({ stateMachine: idleMachine });
      const session = await n3.openSession();
      const abort = new AbortController();
      session.broadcast(bytes('a'), { signal: abort.signal }).catch(() => {});
      const outcomes = Promise.allSettled([session.broadcast(bytes('b')), session.broadcast(bytes('c'))]);
      abort.abort();
      await n3.stop();
      expect(await outcomes).toMatchObject([{ status: 'fulfilled' }, { status: 'fulfilled' }]);
    }));

  it('apply in order across leader changes, while some of them time out or are aborted', () =>
    simulate(3, async ({ world, startThree, wait, lead }) => {
      const { texts, machine } = recorder();
      const [n1, n2, n3] = await startThree({ stateMachine: machine });
      const session = await n3.openSession();
      const transfers = (async () => {
        // The first messages are stuck on their way to n1, while later ones reach n2.
        world.network.cut('n3', 'n1');
        await wait(20);
        await lead(n2);
        await wait(50);
        world.network.heal('n3', 'n1');
        for (const raft of [n1, n3, n2]) {
          await wait(20);
          await lead(raft);
        }
      })();

      const patient: Promise<number>[] = [];
      for (let number = 0; number < 300; number += 3) {
        const abort = new AbortController();
        patient.push(session.broadcast(bytes(`${number}`)));
        session.broadcast(bytes(`${number + 1}`), { timeoutMs: 3 }).catch(() => {});
        session.broadcast(bytes(`${number + 2}`), { signal: abort.signal }).catch(() => {});
        await wait(2);
        abort.abort();
      }
      await Promise.all([transfers, ...patient]);
      await n3.read();
      expect(texts.map(Number)).toEqual([...new Set(texts)].map(Number).sort((a, b) => a - b));
    }));

  it('do not wait for the retry of one that has failed, which is then overtaken', () =>
    simulate(3, async ({ startThree, wait, setLinksOfN3 }) => {
      const { texts, machine } = recorder();
      const [, , n3] = await startThree({ stateMachine: machine });
      const session = await n3.openSession();
      setLinksOfN3('cut');
      await wait(3000);
      const first = session.message(bytes('first'));
      const failed = first.broadcast({ timeoutMs: 100 }).catch(({ code }) => code);
      const second = session.apply(bytes('second'));
      expect(await failed).toBe('no-leader');
      setLinksOfN3('heal');
      await second;
      expect(await first.broadcast().catch(({ code }) => code)).toBe('overtaken');
      await session.apply(bytes('third'));
      expect(texts).toEqual(['second', 'third']);
    }));
});
