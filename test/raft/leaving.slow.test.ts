import { describe, expect, it } from 'vitest';
import type { Raft, RaftError } from '../../src/raft/index.ts';
import { bytes, configs, started } from './rafts.ts';

/**
 * n1 is the leader. An election would take half a minute, so a quick leader change must be a
 * transfer.
 */
async function slowlyElected(count: number): Promise<Raft[]> {
  const params = { electionTimeoutMs: [3000, 3100], heartbeatIntervalMs: 75 } as const;
  const rafts = await started(await configs(count, () => ({ params })));
  await rafts[0]?.transferLeadership('n1', 30_000);
  await rafts[0]?.read();
  return rafts;
}

describe('a leader that is stopped', () => {
  it('transfers its leadership first, and each broadcast in the meantime succeeds or fails with a definite error', async () => {
    const [first, second, third] = (await slowlyElected(3)) as [Raft, Raft, Raft];
    const { term } = first.status();
    const outcomes: Promise<string>[] = [];
    const broadcast = () =>
      first.broadcast(bytes('m')).then(
        () => 'done',
        ({ code, definite }: RaftError) => `${code} ${definite}`,
      );
    for (let count = 0; count < 200; count++) {
      outcomes.push(broadcast());
    }
    const stopping = first.stop();
    for (let count = 0; count < 200; count++) {
      outcomes.push(broadcast());
    }
    await stopping;
    const codes = await Promise.all(outcomes);
    expect(codes.slice(0, 200)).toEqual(Array.from({ length: 200 }, () => 'done'));
    expect(codes.slice(200)).toEqual(Array.from({ length: 200 }, () => 'stopped true'));
    // Nobody had to wait for an election timeout, in which case there would have been no leader
    // yet.
    const leaders = [second, third].filter((raft) => raft.status().role === 'leader');
    expect(leaders.map((raft) => raft.status().term)).toEqual([term + 1]);
    await second.read();
    expect(second.status().position).toBe(200);
  }, 120_000);
});
