import { describe, expect } from 'vitest';
import { sleep } from '../../src/base/ports/clock.ts';
import type { Raft, RaftConfig } from '../../src/raft/index.ts';
import { at, type Nodes, names, scenario } from './nodes.ts';
import { bytes, received } from './rafts.ts';

const peers = at(...names);

function start(nodes: Nodes, selves: readonly string[], more: Partial<RaftConfig> = {}): Promise<Raft[]> {
  return Promise.all(selves.map((self) => nodes.start(self, peers, more)));
}

/** Leaves three stopped nodes that all have the message `paid`. */
async function runOnce(nodes: Nodes): Promise<void> {
  const rafts = await start(nodes, names);
  await rafts[0]!.broadcast(bytes('paid'));
  await Promise.all(rafts.map((raft) => raft.read()));
  await sleep(nodes.clock, 100);
  await nodes.stop(...names);
}

async function expectNoCluster(rafts: readonly Raft[], reason: string): Promise<void> {
  const error = { code: 'no-leader', definite: true, message: expect.stringContaining(reason) };
  const calls = rafts.flatMap((raft) => [
    raft.read({ timeoutMs: 7000 }),
    raft.broadcast(bytes('m'), { timeoutMs: 7000 }),
  ]);
  await Promise.all(calls.map((call) => expect(call).rejects.toMatchObject(error)));
  expect(rafts.map((raft) => raft.status().term)).toEqual(rafts.map(() => 0));
}

describe('a majority that has lost its directories', () => {
  for (const [state, keepers, reason] of [
    ['up', ['n1'], 'forms no new cluster, because one exists on n1'],
    ['down', [], 'forms no new cluster until it has heard from n1'],
  ] as const) {
    scenario(`serves nothing while the third node is ${state}, and works again with its directories`, async (nodes) => {
      await runOnce(nodes);
      await start(nodes, keepers);
      await expectNoCluster(await start(nodes, ['n2', 'n3'], { path: 'empty' }), reason);
      expect(nodes.notices).toContainEqual(expect.stringContaining(`n2 this node ${reason}. `));

      await nodes.stop('n2', 'n3');
      await expectNoCluster(await start(nodes, ['n2', 'n3'], { path: 'empty' }), reason);
      await nodes.stop('n2', 'n3');
      const [n2] = await start(nodes, ['n2', 'n3']);
      expect(await received(n2!, 1)).toEqual(['paid']);
    });
  }

  scenario('does not believe `assumeNew` about a node that has shown its log', async (nodes) => {
    await runOnce(nodes);
    await start(nodes, ['n1']);
    await expectNoCluster(await start(nodes, ['n2', 'n3'], { path: 'empty', assumeNew: ['n1'] }), 'exists on n1');
  });

  scenario('forms a cluster once the third node is new too', async (nodes) => {
    await runOnce(nodes);
    await start(nodes, ['n1']);
    const rafts = await start(nodes, ['n2', 'n3'], { path: 'empty' });
    await expectNoCluster(rafts, 'exists on n1');
    await nodes.stop('n1');
    await start(nodes, ['n1'], { path: 'empty' });
    expect(await rafts[0]!.read()).toBe(0);
  });
});

describe('a new cluster', () => {
  scenario('names the peer that it awaits, once, and forms when that starts', async (nodes) => {
    const rafts = await start(nodes, ['n1', 'n2']);
    await expectNoCluster(rafts, 'until it has heard from n3');
    expect(nodes.notices.filter((notice) => notice.startsWith('n1 this node'))).toEqual([
      'n1 this node forms no new cluster until it has heard from n3. Start n3. Only if this cluster has never run, ' +
        'you can instead set `assumeNew: ["n3"]` on the other nodes, until it has formed.',
    ]);
    await start(nodes, ['n3']);
    expect(await rafts[0]!.broadcast(bytes('m'))).toBe(1);
  });

  scenario("keeps a peer's word over restarts, and that peer catches up late", async (nodes) => {
    await start(nodes, names);
    await sleep(nodes.clock, 200);
    await nodes.stop(...names);
    const [n1] = await start(nodes, ['n1', 'n2']);
    expect(n1!.status().term).toBe(0);
    await n1!.broadcast(bytes('early'));
    const [n3] = await start(nodes, ['n3']);
    expect(await received(n3!, 1)).toEqual(['early']);
  });

  scenario('takes no word at second hand, which may predate the loss of a directory', async (nodes) => {
    // n3 meets only n1, and then misses the cluster.
    await start(nodes, ['n1', 'n3']);
    await sleep(nodes.clock, 1000);
    await nodes.stop('n3');
    const [n2] = await start(nodes, ['n2'], { assumeNew: ['n3'] });
    await n2!.broadcast(bytes('paid'));
    await nodes.stop('n1', 'n2');

    const [wiped] = await start(nodes, ['n2'], { path: 'empty' });
    const [n3] = await start(nodes, ['n3']);
    await expectNoCluster([wiped!], 'until it has heard from n1');
    await start(nodes, ['n1']);
    expect(await received(n3!, 1)).toEqual(['paid']);
  });

  scenario("forms on the operator's word, and a late node votes without waiting for anyone", async (nodes) => {
    const [n1, n2] = await start(nodes, ['n1', 'n2'], { assumeNew: ['n3'] });
    await n1!.broadcast(bytes('early'));
    await n2!.read();
    await nodes.stop('n2');
    await sleep(nodes.clock, 2000);

    const [n3] = await start(nodes, ['n3']);
    expect(await n3!.broadcast(bytes('late'))).toBe(2);
    const reminders = () => nodes.notices.filter((notice) => notice.includes('omit `assumeNew`'));
    expect(reminders()).toEqual([]);
    await start(nodes, ['n2'], { assumeNew: ['n3'] });
    expect(reminders()).toHaveLength(1);
  });

  scenario('refuses an `assumeNew` that cannot be honoured', async (nodes) => {
    for (const [more, message] of [
      [{ assumeNew: ['n4'] }, 'assumeNew is ["n4"]'],
      [{ assumeNew: 'n3' }, 'assumeNew is "n3"'],
      [{ assumeNew: ['n3'], join: true }, 'assumeNew is set together with join'],
    ] as const) {
      await expect(nodes.start('n1', peers, more as Partial<RaftConfig>)).rejects.toThrow(message);
      nodes.world.host('n1').crash();
    }
  });
});

// This is why a copy of a running node's directory cannot be refused: it has the same bytes.
scenario("a crashed node's directory can be moved, and forms a majority with a node that is behind", async (nodes) => {
  await runOnce(nodes);
  const [n1, n2] = await start(nodes, ['n1', 'n2']);
  await n1!.broadcast(bytes('more'));
  await n2!.read();
  nodes.world.host('n2').crash();
  nodes.world.host('n1').crash();
  await nodes.copy('n2', 'elsewhere');

  await nodes.start('n2', { ...peers, n2: at('elsewhere')['elsewhere']! }, {}, undefined, 'elsewhere');
  const [n3] = await start(nodes, ['n3']);
  expect(await received(n3!, 2)).toEqual(['paid', 'more']);
});
