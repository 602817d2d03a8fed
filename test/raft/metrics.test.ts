import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { sleep } from '../../src/base/ports/clock.ts';
import type { Raft } from '../../src/raft/index.ts';
import { at, names, scenario } from './nodes.ts';
import { bytes, inMemory, recorder } from './rafts.ts';

const page = readFileSync(join(import.meta.dirname, '../../docs/raft/operations.md'), 'utf8');

/** Runs a code block from docs/raft/operations.md with these names in scope. */
function runRecipe(name: string, names: Record<string, unknown>): void {
  const code = new RegExp(`^\`\`\`js ${name}\\n(.*?)^\`\`\`$`, 'ms').exec(page)?.[1];
  if (code === undefined) {
    throw new Error(`docs/raft/operations.md has no recipe ${name}`);
  }
  new Function(...Object.keys(names), code)(...Object.values(names));
}

it('metrics count the actions of the nodes', async () => {
  const compaction = { snapshotEvery: 10, keptEntries: 0 };
  await inMemory(
    3,
    () => ({ stateMachine: recorder().machine, compaction }),
    async (rafts) => {
      const [first, second] = rafts as [Raft, Raft, Raft];
      expect(first.metrics()).toMatchObject({ up: 0, term: 0, diskWritesTotal: 0 });
      await Promise.all(rafts.map((raft) => raft.start()));
      await first.transferLeadership('n1');
      for (let count = 0; count < 30; count++) {
        await first.broadcast(new Uint8Array(1000));
      }
      await second.read();
      const { term, commitIndex } = first.status();
      const ofFirst = first.metrics();
      const ofSecond = second.metrics();
      expect(ofFirst).toMatchObject({
        up: 1,
        isLeader: 1,
        hasLeader: 1,
        term,
        commitIndex,
        position: 30,
        pendingRequests: 0,
      });
      expect(ofSecond).toMatchObject({ up: 1, isLeader: 0, hasLeader: 1, term, position: 30 });
      expect(ofFirst.electionsTotal).toBeGreaterThan(0);
      expect(ofFirst.leaderChangesTotal).toBeGreaterThan(0);
      expect(ofFirst.snapshotsTotal).toBeGreaterThan(0);
      expect(ofFirst.bytesSentTotal).toBeGreaterThan(2 * 30_000);
      expect(ofSecond.bytesReceivedTotal).toBeGreaterThan(30_000);
      expect(ofSecond.messagesReceivedTotal).toBeGreaterThan(30);
      expect(ofFirst.diskWriteSecondsTotal / ofFirst.diskWritesTotal).toBeLessThan(0.01);
      const waiting = first.broadcast(bytes('m'));
      expect(first.metrics().pendingRequests).toBe(1);
      await waiting;
      await Promise.all(rafts.map((raft) => raft.stop({ graceful: false })));
      expect(first.metrics()).toMatchObject({ up: 0, isLeader: 0, hasLeader: 0, term });
    },
  );
});

scenario("the leader's gauges show a dead follower, even in an idle cluster", async (nodes) => {
  const [n1, n2] = (await nodes.startAll(at(...names))) as [Raft, Raft];
  await n1.transferLeadership('n1');
  await sleep(nodes.clock, 6000);
  const healthy = { followerIsActive: { n2: 1, n3: 1 }, followerLag: { n2: 0, n3: 0 } };
  const about = (seconds: number) => expect.closeTo(seconds, 0);
  expect(n1.metrics()).toMatchObject({ ...healthy, followerLastContactSeconds: { n2: about(0), n3: about(0) } });

  await nodes.stop('n3');
  await sleep(nodes.clock, 6000);
  expect(n1.metrics().followerIsActive).toEqual({ n2: 1, n3: 0 });
  await n1.broadcast(bytes('m'));
  expect(n1.metrics().followerLag).toEqual({ n2: 0, n3: 1 });
  await n1.addMember('n4', 'n4:7000', { role: 'learner' });
  expect(n1.metrics().followerLastContactSeconds).toEqual({ n2: about(0), n3: about(6), n4: about(0) });
  await n1.removeMember('n4');

  await n1.transferLeadership('n2');
  await sleep(nodes.clock, 3000);
  expect(n1.metrics().followerIsActive).toEqual({});
  expect(n2.metrics().followerIsActive).toEqual({ n1: 1, n3: 0 });
  expect(n2.metrics().followerLastContactSeconds).toEqual({ n1: about(0), n3: about(3) });

  await nodes.start('n3', at(...names));
  await n1.transferLeadership('n1');
  await sleep(nodes.clock, 3000);
  expect(n1.metrics()).toMatchObject(healthy);
  await n1.stop({ graceful: false });
  expect(n1.metrics().followerIsActive).toEqual({});
});

scenario('docs/raft/operations.md shows how to pass metrics on', async (nodes) => {
  const [raft] = (await nodes.startAll(at('n1', 'n2'))) as [Raft];
  await raft.transferLeadership('n1');
  const names = Object.keys(raft.metrics());
  const bodies: string[] = [];
  const response = { setHeader: () => response, end: (body: string) => void bodies.push(body) };
  runRecipe('prometheus', { raft, response });
  const lines = bodies.join().trimEnd().split('\n');
  expect(lines).toHaveLength(2 * names.length);
  expect(lines).toContain('# TYPE raft_disk_write_seconds_total counter');
  expect(lines).toContain('raft_up 1');
  expect(lines).toContain('raft_follower_is_active{follower="n2"} 1');
  for (const line of lines) {
    expect(line).toMatch(/^(# TYPE raft_[a-z_]+ (counter|gauge)|raft_[a-z_]+(\{follower="n2"\})? [\d.e-]+)$/);
  }
});
