import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import type { Raft } from '../../src/raft/index.ts';
import { aloneInMemory, bytes, inMemory, recorder } from './rafts.ts';

const page = readFileSync(join(import.meta.dirname, '../../docs/raft/library.md'), 'utf8');

/** Runs a code block from docs/raft/library.md with these names in scope. */
function runRecipe(name: string, names: Record<string, unknown>): void {
  const code = new RegExp(`^\`\`\`js ${name}\\n(.*?)^\`\`\`$`, 'ms').exec(page)?.[1];
  if (code === undefined) {
    throw new Error(`docs/raft/library.md has no recipe ${name}`);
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
      for (let at = 0; at < 30; at++) {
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

it('docs/raft/library.md shows how to pass metrics on', async () => {
  await aloneInMemory({}, async (raft) => {
    const names = Object.keys(raft.metrics());
    const bodies: string[] = [];
    const response = { setHeader: () => response, end: (body: string) => void bodies.push(body) };
    runRecipe('prometheus', { raft, response });
    const lines = bodies.join().trimEnd().split('\n');
    expect(lines).toHaveLength(2 * names.length);
    expect(lines).toContain('# TYPE raft_disk_write_seconds_total counter');
    expect(lines).toContain('raft_up 1');
    for (const line of lines) {
      expect(line).toMatch(/^(# TYPE raft_[a-z_]+ (counter|gauge)|raft_[a-z_]+ [\d.e-]+)$/);
    }

    const observed = new Map<string, number>();
    const create = (name: string) => ({
      addCallback: (callback: (result: { observe: (value: number) => void }) => void) =>
        callback({ observe: (value) => void observed.set(name, value) }),
    });
    runRecipe('opentelemetry', {
      raft,
      metrics: { getMeter: () => ({ createObservableGauge: create, createObservableCounter: create }) },
    });
    expect(observed.size).toBe(names.length);
    expect(observed.get('raft.up')).toBe(1);
    await raft.stop();
  });
});
