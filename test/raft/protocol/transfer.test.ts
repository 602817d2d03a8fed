import { describe, expect, it } from 'vitest';
import { present } from '../../../src/base/assert.ts';
import type { NodeId } from '../../../src/raft/protocol/messages.ts';
import type { ProtocolCluster } from './cluster.ts';
import { beat, broadcastMany, counted, deliverOne, five, inFlight, led, roleOf, three } from './scenes.ts';
import { cautious, forcedChange, members } from './setup.ts';

function transfer(cluster: ProtocolCluster, name: NodeId, requestId: number, to: NodeId): void {
  cluster.request(name, requestId, { type: 'transfer-leadership', to });
}

describe('the leadership is transferred (dissertation, section 3.10)', () => {
  for (const config of [{}, cautious]) {
    it(`to a node that is up to date: it starts an election immediately, and all vote (check-quorum ${'checkQuorum' in config})`, () => {
      const cluster = led(five, { config });
      transfer(cluster, 'a', 1, 'c');
      expect(inFlight(cluster)).toEqual(['a>c timeout-now']);
      cluster.settle();
      expect(cluster.leader).toBe('c');
      expect(cluster.state('c').term).toBe(2);
      expect(cluster.replies.get(1)).toMatchObject({ ok: true });
    });
  }

  it('to a node that lags: only once it has the whole log', () => {
    const cluster = led(three);
    broadcastMany(cluster, 'a', 9, ['c']);
    transfer(cluster, 'a', 100, 'c');
    expect(inFlight(cluster)).not.toContain('a>c timeout-now');
    beat(cluster, 'a');
    expect(cluster.leader).toBe('c');
    expect(cluster.delivered('c')).toHaveLength(9);
  });

  it('without an unknown outcome: pending requests commit first, and forwarded ones get their response', () => {
    const cluster = led(five, { config: cautious });
    cluster.broadcast('a', 1);
    transfer(cluster, 'a', 100, 'c');
    cluster.broadcast('b', 2);
    const [forward] = cluster.network.splice(-1);
    deliverOne(cluster, 'append-entries', 'a', 'c');
    cluster.sync('c');
    deliverOne(cluster, 'append-accepted', 'c', 'a');
    expect(inFlight(cluster)).not.toContain('a>c timeout-now');
    cluster.settle();
    expect(cluster.leader).toBe('c');
    expect(cluster.replies.get(1)).toMatchObject({ ok: true });
    expect(cluster.replies.has(2)).toBe(false);
    cluster.network.push(present(forward, 'b has forwarded its request'));
    cluster.settle();
    expect(cluster.replies.get(2)).toEqual({ ok: false, code: 'not-leader', definite: true });
  });

  it('and a forwarded request whose response is lost fails after an election timeout', () => {
    const cluster = led(three, { config: cautious });
    cluster.broadcast('b', 1);
    cluster.drop(() => true);
    transfer(cluster, 'a', 100, 'c');
    cluster.pass(150);
    expect(cluster.replies.get(1)).toEqual({ ok: false, code: 'leadership-lost', definite: false });
  });

  it('but not while that request may still be waiting for bandwidth', () => {
    const cluster = led(three, { config: cautious });
    cluster.broadcast('b', 1);
    cluster.drop(() => true);
    transfer(cluster, 'a', 100, 'c');
    cluster.pass(90);
    cluster.event('b', { type: 'backlog', to: 'a', nowMs: cluster.clock('b') });
    cluster.pass(60);
    expect(cluster.replies.has(1)).toBe(false);
    cluster.pass(90);
    expect(cluster.replies.get(1)).toMatchObject({ code: 'leadership-lost' });
  });

  it('to one node only, if the leader is being removed as well', () => {
    const cluster = led(three, { config: cautious });
    cluster.request('a', 1, forcedChange(members('b', 'c')));
    transfer(cluster, 'a', 100, 'c');
    expect(counted(cluster, 'timeout-now', () => cluster.settle())).toBe(1);
    expect(cluster.state('a').term).toBeLessThanOrEqual(2);
    expect(cluster.leader).not.toBeNull();
  });

  it('without a membership change appending an entry that the target lacks', () => {
    const cluster = led(three, { config: cautious, joining: ['d'] });
    cluster.request('a', 1, forcedChange(members('a', 'b', 'c', 'd')));
    cluster.settle(['d']);
    transfer(cluster, 'a', 100, 'c');
    const reported = cluster.network.splice(0);
    beat(cluster, 'a', ['b', 'c']);
    cluster.network.push(...reported);
    cluster.settle();
    expect(cluster.state('a').log.last).toBe(cluster.state('c').log.last);
    expect(cluster.leader).toBe('c');
    expect(cluster.state('a').votedFor).toBe('c');
  });

  it('to one that needs a snapshot first', () => {
    const cluster = led(three);
    cluster.crash('c');
    broadcastMany(cluster, 'a', 9);
    cluster.snapshot('a');
    cluster.store('a');
    cluster.restart('c');
    transfer(cluster, 'a', 100, 'c');
    for (let i = 0; i < 2; i++) {
      beat(cluster, 'a');
    }
    expect(cluster.leader).toBe('c');
  });

  it('not to a node that is down: it fails after an election timeout, and the leader stays', () => {
    const cluster = led(three);
    cluster.crash('c');
    broadcastMany(cluster, 'a', 1);
    transfer(cluster, 'a', 100, 'c');
    cluster.pass(300);
    expect(cluster.replies.get(100)).toEqual({ ok: false, code: 'transfer-failed', definite: true });
    expect(cluster.leader).toBe('a');
    broadcastMany(cluster, 'a', 1);
    expect(cluster.delivered('b')).toHaveLength(2);
  });

  it('not to a node that has long been silent: it fails at once, and so blocks no writes', () => {
    const cluster = led(three, { config: cautious });
    cluster.crash('c');
    cluster.pass(1000);
    transfer(cluster, 'a', 100, 'c');
    expect(cluster.replies.get(100)).toEqual({ ok: false, code: 'transfer-failed', definite: true });
  });

  it('with an unknown outcome, if the target was sent TimeoutNow and is silent: it may still start an election', () => {
    const cluster = led(three);
    transfer(cluster, 'a', 100, 'c');
    const reported = [...cluster.network];
    cluster.drop(() => true);
    cluster.timeout('a');
    expect(cluster.replies.get(100)).toEqual({ ok: false, code: 'transfer-failed', definite: false });
    cluster.network.push(...reported);
    cluster.settle();
    expect(cluster.leader).toBe('c');
  });

  it('and new requests are rejected in the meantime, while earlier ones are completed', () => {
    const cluster = led(three);
    cluster.broadcast('a', 1);
    transfer(cluster, 'a', 2, 'c');
    cluster.broadcast('a', 3);
    cluster.broadcast('b', 4);
    transfer(cluster, 'a', 5, 'b');
    cluster.request('a', 6, forcedChange(members('a', 'b')));
    for (const id of [3, 5, 6]) {
      expect(cluster.replies.get(id)).toEqual({ ok: false, code: 'transferring', definite: true });
    }
    cluster.settle();
    expect(cluster.replies.get(1)).toMatchObject({ ok: true });
    expect(cluster.replies.get(4)).toEqual({ ok: false, code: 'transferring', definite: true });
    expect(cluster.leader).toBe('c');
  });

  it('not to a learner or an unknown node; a transfer to the leader itself succeeds at once', () => {
    const cluster = led(three, { joining: ['d'] });
    cluster.request('a', 1, forcedChange(members(...three, ['d', 'learner'])));
    cluster.settle();
    transfer(cluster, 'a', 2, 'd');
    transfer(cluster, 'a', 3, 'x');
    transfer(cluster, 'a', 4, 'a');
    for (const id of [2, 3]) {
      expect(cluster.replies.get(id)).toEqual({ ok: false, code: 'not-a-voter', definite: true });
    }
    expect(cluster.replies.get(4)).toMatchObject({ ok: true });
  });

  it('by a request to any node', () => {
    const cluster = led(three);
    transfer(cluster, 'b', 1, 'c');
    cluster.settle();
    expect(cluster.leader).toBe('c');
  });

  it('or the caller gets an error, if another node deposes the leader', () => {
    const cluster = led(three);
    cluster.crash('c');
    broadcastMany(cluster, 'a', 1);
    transfer(cluster, 'a', 100, 'c');
    cluster.timeout('b');
    cluster.settle();
    expect(cluster.leader).toBe('b');
    expect(cluster.replies.get(100)).toMatchObject({ ok: false, code: 'transfer-failed' });
  });

  it('but not to a node of another term or a candidate', () => {
    const cluster = led(three);
    transfer(cluster, 'a', 1, 'c');
    cluster.timeout('c');
    const { term } = cluster.state('c');
    deliverOne(cluster, 'timeout-now', 'a', 'c');
    expect(cluster.state('c').term).toBe(term);
    cluster.settle();
    expect(roleOf(cluster, 'c')).toBe('leader');
  });
});
