import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { NodeId } from '../../../src/raft/protocol/messages.ts';
import { ProtocolCluster } from './cluster.ts';
import { beat, five, three } from './scenes.ts';
import { cautious } from './setup.ts';

/**
 * `a` leads and holds a lease from now on: time is advanced first, because a freshly started node
 * does not vote.
 */
function clusterWithLeases(names: readonly NodeId[] = three, leaseMs = 60): ProtocolCluster {
  const cluster = new ProtocolCluster(names, { config: { ...cautious, leaseMs } });
  cluster.nowMs = 1000;
  cluster.timeout('a');
  cluster.settle();
  beat(cluster, 'a');
  return cluster;
}

/**
 * Time passes, messages are lost, nodes restart and transfer leadership; no timer fires before it
 * is due by its node's clock.
 */
const actions = fc.constantFrom(
  'wait',
  'wait',
  'deliver',
  'deliver',
  'deliver',
  'broadcast',
  'read',
  'read',
  'partition',
  'heal',
  'crash',
  'transfer',
);
const schedules = fc.array(fc.record({ action: actions, pick: fc.nat(1000) }), {
  minLength: 50,
  maxLength: 250,
  size: 'max',
});

/**
 * The clocks of the others go `drift` times as fast as that of `a`. The reads that were served are
 * counted.
 */
function runSchedule(
  schedule: typeof schedules extends fc.Arbitrary<infer T> ? T : never,
  drift: number,
  leaseMs: number,
): number {
  const cluster = clusterWithLeases(five, leaseMs);
  for (const name of five) {
    if (name !== 'a') {
      cluster.speedUpClock(name, drift);
    }
  }
  let request = 0;
  for (const { action, pick } of schedule) {
    const name = five[pick % 5] ?? 'a';
    if (action === 'wait') {
      cluster.nowMs += pick % 70;
    }
    fireDue(cluster);
    if (action === 'deliver') {
      syncAndDeliver(cluster, pick % 60);
    }
    if (action === 'broadcast') {
      cluster.broadcast(cluster.leader ?? name, ++request);
    }
    if (action === 'read') {
      for (const item of five) {
        cluster.read(item, ++request);
      }
    }
    if (action === 'partition') {
      cluster.cutOff(...(pick % 3 === 0 ? [name] : [cluster.leader ?? name, name]));
    }
    if (action === 'heal') {
      cluster.heal();
    }
    if (action === 'crash') {
      cluster.crash(name, pick % 3);
      cluster.restart(name);
    }
    if (action === 'transfer' && pick % 4 === 0) {
      cluster.request(cluster.leader ?? name, ++request, { type: 'transfer-leadership', to: name });
    }
  }
  return cluster.done('read');
}

function syncAndDeliver(cluster: ProtocolCluster, count: number): void {
  for (let i = 0; i < count; i++) {
    for (const name of five) {
      cluster.sync(name);
    }
    cluster.deliver(i % 3 === 0 ? Math.floor(cluster.network.length / 2) : 0);
  }
}

function fireDue(cluster: ProtocolCluster): void {
  for (const name of five) {
    for (const [timer, { setMs }] of [...cluster.member(name).timers]) {
      const elapsedMs = cluster.clock(name) - setMs;
      if (elapsedMs >= (timer === 'heartbeat' ? 25 : 100)) {
        cluster.timeout(name, timer);
      }
    }
  }
}

describe('reads under a lease (dissertation, section 6.4.1)', () => {
  it('are served at once, without messages', () => {
    const cluster = clusterWithLeases();
    cluster.nowMs += 59;
    cluster.read('a', 1);
    expect(cluster.replies.get(1)).toMatchObject({ ok: true });
    expect(cluster.network).toEqual([]);
  });

  it('need a round after the lease, which begins when its round was sent', () => {
    const cluster = clusterWithLeases();
    cluster.nowMs += 60;
    cluster.read('a', 1);
    expect(cluster.replies.has(1)).toBe(false);
    cluster.settle();
    expect(cluster.replies.get(1)).toMatchObject({ ok: true });
    const late = clusterWithLeases();
    late.nowMs += 60;
    late.timeout('a', 'heartbeat');
    late.nowMs += 50;
    late.settle();
    late.nowMs += 10;
    late.read('a', 1);
    expect(late.replies.has(1)).toBe(false);
  });

  it('need a round if the leader has not committed an entry of its term', () => {
    const cluster = clusterWithLeases();
    cluster.nowMs += 500;
    cluster.timeout('b');
    while (cluster.leader !== 'b') {
      for (const name of three) {
        cluster.sync(name);
      }
      cluster.deliver(0);
    }
    cluster.read('b', 1);
    expect(cluster.replies.has(1)).toBe(false);
  });

  it('always need a round after a transfer has begun, because another leader may be elected', () => {
    const cluster = clusterWithLeases();
    cluster.request('a', 1, { type: 'transfer-leadership', to: 'c' });
    cluster.drop(() => true);
    cluster.read('a', 2);
    expect(cluster.replies.has(2)).toBe(false);
    cluster.timeout('a');
    for (let i = 0; i < 3; i++) {
      beat(cluster, 'a');
    }
    cluster.read('a', 3);
    expect(cluster.replies.has(3)).toBe(false);
  });

  it('are safe after the restart of a follower, which does not vote before the old lease is over', () => {
    const cluster = clusterWithLeases();
    for (const name of ['b', 'c']) {
      cluster.crash(name);
      cluster.restart(name);
    }
    cluster.timeout('c');
    cluster.settle(['a']);
    expect(cluster.leader).toBe('a');
    cluster.nowMs += 100;
    cluster.timeout('c');
    cluster.settle(['a']);
    expect(cluster.leader).toBe('c');
  });
});

describe('leases and clocks', () => {
  it('fail if the clocks drift more', () => {
    const cluster = clusterWithLeases(five, 95);
    for (const name of five) {
      if (name !== 'a') {
        cluster.speedUpClock(name, 4);
      }
    }
    cluster.cutOff('a');
    cluster.nowMs += 30;
    cluster.timeout('c');
    expect(() => cluster.settle()).toThrow(
      'a may still serve reads under its lease for term 1, while c is leader of term 2',
    );
  });

  /**
   * Election timeouts are 100 ms at least: a lease of 60 tolerates a clock that goes 1.6 times as
   * fast as another.
   */
  it('serve no stale read while the clocks drift less than the lease allows', { tags: 'slow' }, async () => {
    let served = 0;
    await fc.assert(
      fc.property(schedules, (schedule) => {
        served += runSchedule(schedule, 1.6, 60);
      }),
      { numRuns: 300 },
    );
    expect(served).toBeGreaterThan(1000);
  });
});
