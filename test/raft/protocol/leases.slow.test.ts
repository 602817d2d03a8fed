import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { ProtocolCluster } from './cluster.ts';
import { leasing } from './leases.fixtures.ts';
import { five } from './scenes.ts';

/**
 * Time passes, messages are lost, nodes restart and transfer leadership; no timer fires before it
 * is due by its node's clock.
 */
const actions = fc.constantFrom(
  'wait',
  'wait',
  'flow',
  'flow',
  'flow',
  'broadcast',
  'read',
  'read',
  'cut',
  'heal',
  'crash',
  'hand-over',
);
const incarnations = fc.array(fc.record({ deed: actions, pick: fc.nat(1000) }), {
  minLength: 50,
  maxLength: 250,
  size: 'max',
});

/**
 * The clocks of the others go `drift` times as fast as that of `a`. The reads that were served are
 * counted.
 */
function live(
  incarnation: typeof incarnations extends fc.Arbitrary<infer T> ? T : never,
  drift: number,
  leaseMs: number,
): number {
  const cluster = leasing(five, leaseMs);
  for (const name of five) {
    if (name !== 'a') {
      cluster.speedUpClock(name, drift);
    }
  }
  let request = 0;
  for (const { deed, pick } of incarnation) {
    const name = five[pick % 5] ?? 'a';
    if (deed === 'wait') {
      cluster.nowMs += pick % 70;
    }
    fireDue(cluster);
    if (deed === 'flow') {
      flow(cluster, pick % 60);
    }
    if (deed === 'broadcast') {
      cluster.broadcast(cluster.leader ?? name, ++request);
    }
    if (deed === 'read') {
      for (const item of five) {
        cluster.read(item, ++request);
      }
    }
    if (deed === 'cut') {
      cluster.cutOff(...(pick % 3 === 0 ? [name] : [cluster.leader ?? name, name]));
    }
    if (deed === 'heal') {
      cluster.heal();
    }
    if (deed === 'crash') {
      cluster.crash(name, pick % 3);
      cluster.restart(name);
    }
    if (deed === 'hand-over' && pick % 4 === 0) {
      cluster.request(cluster.leader ?? name, ++request, { type: 'transfer-leadership', to: name });
    }
  }
  return cluster.done('read');
}

function flow(cluster: ProtocolCluster, count: number): void {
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

describe('leases and clocks', () => {
  /**
   * Election timeouts are 100 ms at least: a lease of 60 tolerates a clock that goes 1.6 times as
   * fast as another.
   */
  it('serve no stale read while the clocks drift less than the lease allows', () => {
    let served = 0;
    fc.assert(
      fc.property(incarnations, (incarnation) => {
        served += live(incarnation, 1.6, 60);
      }),
      { numRuns: 300 },
    );
    expect(served).toBeGreaterThan(1000);
  });
});
