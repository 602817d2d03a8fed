import { describe, expect, it } from 'vitest';
import { sleep } from '../../src/base/ports/clock.ts';
import type { ChaosError, Raft, RaftConfig, StateMachine, StoredPosition } from '../../src/raft/index.ts';
import { recoverCluster } from '../../src/raft/recovery.ts';
import { at, type Nodes, scenario } from './nodes.ts';
import { bytes, configs, eventually, node, recorder, started, storedAt } from './rafts.ts';

/**
 * An application with its own database, which records every use of it and every failure of its
 * node.
 */
function database(stored: number | StoredPosition) {
  const uses: string[] = [];
  const failures: string[] = [];
  const stateMachine: StateMachine = {
    ...storedAt(stored),
    apply: ({ position }) => void uses.push(`apply ${position}`),
    snapshot: () => {
      uses.push('snapshot');
      return (async function* () {})();
    },
    restore: (snapshot, position) => Promise.all([uses.push(`restore ${position}`), snapshot.bytes()]),
  };
  return { uses, failures, config: { stateMachine, onFailure: ({ code }: ChaosError) => void failures.push(code) } };
}

/** Makes every call that lets the application use its database. Resolves to their outcomes. */
function calls(raft: Raft, backupPath: string, uses: string[]): Promise<string[]> {
  void raft.whileLeading(async () => void uses.push('whileLeading'));
  const all = [
    raft.read(),
    raft.applied(1),
    raft.backup(backupPath),
    raft.apply(bytes('a')),
    raft.broadcast(bytes('b')),
  ];
  return Promise.all(all.map((call) => call.then(String, ({ code, cause }) => `${code}: ${cause?.code}`)));
}

const refused = Array(5).fill('stopped: cluster-mismatch');
const compaction = { snapshotEvery: 4, keptEntries: 0 };
const mismatches: [string, number | StoredPosition][] = [
  ['of another log', { position: 2, logId: 7 }],
  ['of another log at position 0', { position: 0, logId: 7 }],
  ['one message ahead', 11],
];

async function fill(raft: Raft): Promise<void> {
  for (let count = 0; count < 10; count++) {
    await raft.broadcast(bytes('m'));
  }
}

describe.each(mismatches)('a database %s', (_, stored) => {
  async function expectRefusals(
    nodes: Nodes,
    peers: Record<string, string>,
    more: Partial<RaftConfig>,
    add = async () => {},
  ) {
    // A directory's first start would refuse a position without a log ID at once.
    await nodes.start('n3', peers, { ...more, stateMachine: recorder().machine });
    await nodes.stop('n3');
    for (const start of [1, 2, 3]) {
      const { uses, failures, config } = database(stored);
      const outcomes = calls(await nodes.start('n3', peers, { ...more, ...config }), `backup ${start}`, uses);
      if (start === 1) {
        await add();
      }
      expect({ outcomes: await outcomes, uses, failures }).toEqual({
        outcomes: refused,
        uses: [],
        failures: ['cluster-mismatch'],
      });
      await nodes.stop('n3');
    }
  }

  for (const [source, more] of [
    ['log', { compaction: null }],
    ['snapshot', { compaction }],
  ] as const) {
    const withMachine = () => ({ ...more, stateMachine: recorder().machine });

    scenario(`is never used by a founding member that gets the leader's ${source}`, async (nodes) => {
      const peers = at('n1', 'n2', 'n3');
      const [n1] = await Promise.all([
        nodes.start('n1', peers, { ...withMachine(), assumeNew: ['n3'] }),
        nodes.start('n2', peers, { ...withMachine(), assumeNew: ['n3'] }),
      ]);
      await fill(n1);
      await expectRefusals(nodes, peers, more);
      expect(await n1.read()).toBe(10);
    });

    scenario(`is never used by a joining node that gets the leader's ${source}`, async (nodes) => {
      const n1 = await nodes.start('n1', at('n1'), withMachine());
      await fill(n1);
      const add = () =>
        n1.changeMembership({ voters: at('n1'), learners: at('n3') }, { expected: n1.status().members });
      await expectRefusals(nodes, at('n1', 'n3'), { ...more, join: true }, add);
    });

    it(`is never used by a single node that has its own ${source}`, { tags: 'integration' }, async () => {
      const [own] = (await configs(1, () => more)) as [RaftConfig];
      const [before] = (await started([{ ...own, ...withMachine() }])) as [Raft];
      await fill(before);
      await eventually(() => source === 'log' || before.status().snapshotIndex > 0);
      await before.stop();
      for (const start of [1, 2]) {
        const { uses, failures, config } = database(stored);
        const [raft] = (await started([{ ...own, ...config }])) as [Raft];
        expect(await calls(raft, `${own.path}-backup-${start}`, uses)).toEqual(refused);
        await raft.stop();
        expect({ uses, failures }).toEqual({ uses: [], failures: ['cluster-mismatch'] });
      }
    });
  }
});

describe('after a restore from a backup', () => {
  type Rows = { rows: string[]; position: number | null; logId: number | null };
  const newRows = (): Rows => ({ rows: [], position: 0, logId: null });

  function machineOf(store: Rows, hasLogId: boolean): StateMachine {
    return {
      storedPosition: () => (hasLogId && store.position !== null ? (store as StoredPosition) : store.position),
      setStoredPosition: (position, { logId }) => Object.assign(store, { position, logId }),
      apply: ({ payload, position }, { logId }) => {
        store.rows.push(new TextDecoder().decode(payload));
        Object.assign(store, { position, logId });
      },
      snapshot: () => bytes(JSON.stringify(store.rows)),
      restore: async (snapshot) => Object.assign(store, { rows: JSON.parse(await snapshot.text()) }),
    };
  }

  /** The old cluster has a and BAD. Its backup, with only a, is recovered on n1. */
  async function recoverBackup(nodes: Nodes, hasLogId: boolean) {
    const oldStore = newRows();
    const old = await nodes.start('n1', at('n1'), { path: 'old', stateMachine: machineOf(oldStore, hasLogId) });
    await old.apply(bytes('a'));
    await old.backup('backup');
    await old.apply(bytes('BAD'));
    await nodes.stop('n1');
    const host = nodes.world.host('n1');
    await recoverCluster({ from: 'backup', path: 'data', self: 'n1', address: at('n1')['n1']! }, host.start());
    host.crash();
    return oldStore;
  }

  const codeOf = ({ code, cause }: ChaosError) => (cause as ChaosError | undefined)?.code ?? code;

  for (const hasLogId of [false, true]) {
    scenario(`a joining node refuses its old database ${hasLogId ? 'with' : 'without'} a log ID`, async (nodes) => {
      const oldStore = await recoverBackup(nodes, hasLogId);
      const n1 = await nodes.start('n1', at('n1'), { stateMachine: machineOf(newRows(), hasLogId) });
      await n1.apply(bytes('b'));
      await n1.snapshot();
      const read = async (self: string, store: Rows) => {
        const config = { join: true, stateMachine: machineOf(store, hasLogId), onFailure: () => {} };
        try {
          const raft = await nodes.start(self, at('n1', self), config);
          await n1.addMember(self, at(self)[self]!, { role: 'learner' });
          return await raft.read(() => store.rows.join());
        } catch (error) {
          return codeOf(error as ChaosError);
        } finally {
          await nodes.stop(self);
        }
      };

      expect([await read('n2', oldStore), await read('n2', oldStore)]).toEqual(Array(2).fill('cluster-mismatch'));
      expect(oldStore).toMatchObject({ rows: ['a', 'BAD'], position: 2 });
      const newStore = newRows();
      expect([await read('n2', newStore), await read('n2', newStore)]).toEqual(['a,b', 'a,b']);
      // Only a log ID lets a database move to a new directory, or shows that it was swapped.
      expect(await read('n3', newStore)).toBe(hasLogId ? 'a,b' : 'cluster-mismatch');
      if (hasLogId) {
        expect(await read('n2', oldStore)).toBe('cluster-mismatch');
      }
    });
  }

  scenario('the first node refuses a database without a log ID, also if it is not ahead', async (nodes) => {
    await recoverBackup(nodes, false);
    const stateMachine = machineOf({ rows: ['BAD'], position: 1, logId: null }, false);
    await expect(nodes.start('n1', at('n1'), { stateMachine })).rejects.toMatchObject({ code: 'cluster-mismatch' });
    await nodes.stop('n1');
    const store = newRows();
    const n1 = await nodes.start('n1', at('n1'), { stateMachine: machineOf(store, false) });
    expect(await n1.read(() => store.rows)).toEqual(['a']);
  });
});

describe('a matching database', () => {
  scenario('lets its node start without a quorum, and is used as soon as there is a leader', async (nodes) => {
    const peers = at('n1', 'n2');
    const [before] = (await nodes.startAll(peers)) as [Raft];
    await fill(before);
    const { logId } = before.status();
    await nodes.stop('n1', 'n2');
    const { uses, failures, config } = database({ position: 9, logId });
    const n1 = await nodes.start('n1', peers, config);
    await expect(n1.broadcast(bytes('m'), { timeoutMs: 2000 })).rejects.toMatchObject({
      code: 'no-leader',
      definite: true,
    });
    // The background read times out after 10 s, so the leader is elected during its retry delay.
    await sleep(nodes.clock, 8000);
    const applied = n1.apply(bytes('m'));
    await nodes.start('n2', peers);
    while (n1.status().leader === null) {
      await sleep(nodes.clock, 10);
    }
    await n1.applied(11, { timeoutMs: 100 });
    expect(await applied).toMatchObject({ position: 11 });
    expect({ uses, failures }).toEqual({ uses: ['apply 10', 'apply 11'], failures: [] });
  });

  scenario('keeps the order of the messages that wait for the check', async (nodes) => {
    const peers = at('n1', 'n2', 'n3');
    const [n1] = (await nodes.startAll(peers)) as [Raft];
    await fill(n1);
    await nodes.stop('n3');
    const n3 = await nodes.start('n3', peers, database({ position: 10, logId: n1.status().logId }).config);
    const calls: Promise<number>[] = [];
    for (let count = 0; count < 300; count++) {
      calls.push(n3.broadcast(bytes('m')));
      await sleep(nodes.clock, 0.5);
    }
    const positions = await Promise.all(calls);
    expect(positions).toEqual(positions.toSorted((a, b) => a - b));
  });

  it('can store the log id with its first message', { tags: 'integration' }, async () => {
    const all = (await configs(2)) as [RaftConfig, RaftConfig];
    const [first] = (await started([
      { ...all[0], peers: { n1: (all[0].peers as Record<string, string>)['n1']! } },
    ])) as [Raft];
    await first.broadcast(bytes('m'));
    const logIds: (number | null)[] = [];
    const stateMachine = { ...database(0).config.stateMachine, apply: () => void logIds.push(second.status().logId) };
    const second: Raft = node({ ...all[1], join: true, stateMachine });
    await second.start();
    await first.changeMembership(
      { voters: all[0].peers as Record<string, string> },
      { expected: first.status().members },
    );
    await second.applied(1);
    expect(logIds).toEqual([first.status().logId]);
  });
});
