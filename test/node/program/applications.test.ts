import { expect, it } from 'vitest';
import { sleep } from '../../../src/base/ports/clock.ts';
import { applications } from '../../../src/node/program/settings.ts';
import { type Nodes, withNodes } from '../nodes.ts';

const compaction = { snapshotEvery: 5, keptEntries: 0 };
const compactionOf = (application: string) => (application === 'deliveries' ? null : compaction);

async function add(nodes: Nodes, node: string, from: number, to: number): Promise<void> {
  for (let element = from; element <= to; element++) {
    const call = { procedure: 'set.add', key: 'x', argument: element };
    expect((await nodes.post(node, '/call', call)).body).toEqual({ value: element });
  }
}

async function elementsAt(nodes: Nodes, node: string): Promise<unknown> {
  return (await nodes.post(node, '/call', { procedure: 'set.read', key: 'x' })).body;
}

const upTo = (last: number) => ({ value: Array.from({ length: last }, (_, at) => at + 1) });

it.each(applications)(
  'the application %s keeps acknowledged writes across restarts, crashes and power failures',
  (application) =>
    withNodes(3, { application, paddingBytes: 5000, compaction: compactionOf(application) }, async (nodes) => {
      const { world, names } = nodes;
      await add(nodes, 'n1', 1, 12);
      for (const node of names) {
        expect(await elementsAt(nodes, node)).toEqual(upTo(12));
      }
      // All nodes lose their unsynced database writes and replay them from the log.
      for (const node of names) {
        world.host(node).powerLoss();
      }
      const stops = await Promise.all(names.map((node) => nodes.start(node)));
      // These connections are from before the power cut.
      for (const node of names) {
        await elementsAt(nodes, node).catch(() => null);
      }
      await add(nodes, 'n2', 13, 14);
      for (const node of names) {
        expect(await elementsAt(nodes, node)).toEqual(upTo(14));
      }
      await Promise.all(stops.map((stop) => stop()));
      const refused = await nodes.post('n1', '/broadcast', { message: 'too late' });
      expect(refused.body).toMatchObject({ error: { code: 'stopped', definite: true } });
    }),
);

it.each(applications)(
  'a node with the application %s catches up after a long outage',
  { tags: 'integration' },
  (application) =>
    withNodes(3, { application, compaction: compactionOf(application) }, async (nodes) => {
      const { world } = nodes;
      await add(nodes, 'n1', 1, 3);
      world.host('n3').crash();
      await add(nodes, 'n1', 4, 80);
      await nodes.start('n3');
      expect(await elementsAt(nodes, 'n3')).toEqual(upTo(80));
      expect((await nodes.get('n3', '/status')).body).toMatchObject({ snapshotIndex: expect.any(Number) });
    }),
);

it('snapshots of the disk application differ in their bytes between nodes', () =>
  withNodes(2, { application: 'disk', compaction }, async (nodes) => {
    await add(nodes, 'n1', 1, 30);
    await sleep(nodes.world.clock, 1000);
    const snapshots = nodes.names.map((name) => {
      const { disk } = nodes.world.host(name);
      const files = disk.names('data').filter((file) => file.startsWith('snapshot'));
      return files.map((file) => Buffer.from(disk.content(`data/${file}`) ?? []).toString('hex'));
    });
    expect(snapshots.flat().length).toBeGreaterThan(1);
    expect(new Set(snapshots.flat()).size).toBe(snapshots.flat().length);
  }));

it('takes snapshots at a fixed interval at first, and then as many each time that the log doubles', () =>
  withNodes(1, { compaction, limits: { fixedIntervalEntries: 50 } }, async (nodes) => {
    const indexes = new Set<number>();
    for (let count = 0; count < 400; count++) {
      await nodes.post('n1', '/broadcast', { message: `${count}` });
      await sleep(nodes.world.clock, 50);
      indexes.add(((await nodes.get('n1', '/status')).body as { snapshotIndex: number }).snapshotIndex);
    }
    const between = (low: number, high: number) => [...indexes].filter((index) => index > low && index <= high).length;
    expect([between(0, 50), between(100, 200), between(200, 400)]).toEqual([10, 7, 7]);
  }));
