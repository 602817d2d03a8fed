import { describe, expect, it } from 'vitest';
import { leasing } from './leases.fixtures.ts';
import { beat, five, three } from './scenes.ts';

describe('reads under a lease (dissertation, section 6.4.1)', () => {
  it('are served at once, without messages', () => {
    const cluster = leasing();
    cluster.nowMs += 59;
    cluster.read('a', 1);
    expect(cluster.answers.get(1)).toMatchObject({ ok: true });
    expect(cluster.network).toEqual([]);
  });

  it('need a round after the lease, which begins when its round was sent', () => {
    const cluster = leasing();
    cluster.nowMs += 60;
    cluster.read('a', 1);
    expect(cluster.answers.has(1)).toBe(false);
    cluster.settle();
    expect(cluster.answers.get(1)).toMatchObject({ ok: true });
    const late = leasing();
    late.nowMs += 60;
    late.timeout('a', 'heartbeat');
    late.nowMs += 50;
    late.settle();
    late.nowMs += 10;
    late.read('a', 1);
    expect(late.answers.has(1)).toBe(false);
  });

  it('need a round if the leader has not committed an entry of its term', () => {
    const cluster = leasing();
    cluster.nowMs += 500;
    cluster.timeout('b');
    while (cluster.leader !== 'b') {
      for (const name of three) {
        cluster.sync(name);
      }
      cluster.deliver(0);
    }
    cluster.read('b', 1);
    expect(cluster.answers.has(1)).toBe(false);
  });

  it('always need a round after a transfer has begun, because another leader may be elected', () => {
    const cluster = leasing();
    cluster.request('a', 1, { type: 'transfer-leadership', to: 'c' });
    cluster.drop(() => true);
    cluster.read('a', 2);
    expect(cluster.answers.has(2)).toBe(false);
    cluster.timeout('a');
    for (let i = 0; i < 3; i++) {
      beat(cluster, 'a');
    }
    cluster.read('a', 3);
    expect(cluster.answers.has(3)).toBe(false);
  });

  it('are safe after the restart of a follower, which does not vote before the old lease is over', () => {
    const cluster = leasing();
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
    const cluster = leasing(five, 95);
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
});
