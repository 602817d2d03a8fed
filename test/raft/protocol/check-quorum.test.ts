import { describe, expect, it } from 'vitest';
import { beat, deliverOne, five, inFlight, led, roleOf, three } from './scenes.ts';
import { cautious } from './setup.ts';

const checkQuorum = { config: { checkQuorum: true } };

describe('a leader checks its quorum (dissertation, section 6.2)', () => {
  it('steps down if nobody has responded for an election timeout, and informs its clients', () => {
    const cluster = led(five, checkQuorum);
    cluster.cutOff('a', 'b');
    cluster.broadcast('a', 1);
    cluster.timeout('a');
    cluster.settle();
    expect(roleOf(cluster, 'a')).toBe('leader');
    expect(cluster.replies.has(1)).toBe(false);
    beat(cluster, 'a');
    cluster.timeout('a');
    expect(roleOf(cluster, 'a')).toBe('follower');
    expect(cluster.replies.get(1)).toEqual({ ok: false, code: 'leadership-lost', definite: false });
    cluster.broadcast('a', 2);
    expect(cluster.replies.get(2)).toEqual({ ok: false, code: 'no-leader', definite: true });
  });

  it('stays while a majority responds, even if there is nothing new', () => {
    const cluster = led(five, checkQuorum);
    cluster.cutOff('d', 'e');
    for (let i = 0; i < 5; i++) {
      beat(cluster, 'a');
      cluster.timeout('a');
    }
    expect(roleOf(cluster, 'a')).toBe('leader');
  });

  it('stays while the disks of its followers hang, because they still respond heartbeats', () => {
    const cluster = led(three, checkQuorum);
    cluster.broadcast('a', 1);
    cluster.sync('a');
    const deliverAll = () => {
      while (cluster.network.length > 0) {
        cluster.deliver(0);
      }
    };
    for (let i = 0; i < 5; i++) {
      deliverAll();
      cluster.timeout('a', 'heartbeat');
      deliverAll();
      cluster.timeout('a');
    }
    expect(roleOf(cluster, 'a')).toBe('leader');
    expect(cluster.state('a').commitIndex).toBe(1);
    cluster.settle();
    expect(cluster.delivered('c')).toEqual(['m1']);
  });

  it('steps down if it can send but not receive, because its followers would follow it for ever', () => {
    const cluster = led(three, { config: cautious });
    cluster.isCut = (_, to) => to === 'a';
    cluster.pass(1500);
    expect(['b', 'c']).toContain(cluster.leader);
    expect(roleOf(cluster, 'a')).not.toBe('leader');
    cluster.heal();
    cluster.pass(300);
    cluster.broadcast('a', 1);
    cluster.pass(300);
    expect(cluster.replies.get(1)).toMatchObject({ ok: true });
  });

  it('is not disturbed by a follower that can send but not receive', () => {
    const cluster = led(three, { config: cautious });
    cluster.isCut = (_, to) => to === 'c';
    cluster.pass(2000);
    expect(cluster.leader).toBe('a');
    expect(cluster.state('a').term).toBe(1);
  });
});

describe('a node that hears from a leader does not vote (dissertation, section 4.2.3)', () => {
  it('neither votes nor adopts a term, until the shortest election timeout has passed', () => {
    const cluster = led(three, checkQuorum);
    cluster.timeout('c');
    cluster.settle();
    expect(inFlight(cluster)).toEqual([]);
    expect(['a', 'b', 'c'].map((name) => cluster.state(name).term)).toEqual([1, 1, 2]);
    cluster.nowMs += 99;
    cluster.timeout('c');
    cluster.settle(['a']);
    expect(cluster.state('b').term).toBe(1);
    cluster.nowMs += 1;
    cluster.timeout('c');
    cluster.settle(['a']);
    expect(cluster.state('b').term).toBe(4);
    expect(cluster.leader).toBe('c');
  });

  it("counts from the leader's last message", () => {
    const cluster = led(three, checkQuorum);
    cluster.nowMs = 90;
    beat(cluster, 'a');
    cluster.nowMs = 180;
    cluster.timeout('c');
    cluster.settle(['a']);
    expect(cluster.state('b').term).toBe(1);
  });

  it('accepts a node with a higher term again: its rejection deposes the leader, and all continue in that term', () => {
    const cluster = led(three, checkQuorum);
    cluster.timeout('c');
    cluster.settle();
    expect(cluster.state('c').term).toBe(2);
    cluster.pass(1000);
    expect(cluster.leader).not.toBeNull();
    expect(new Set(three.map((name) => cluster.state(name).term)).size).toBe(1);
    cluster.broadcast('c', 1);
    cluster.pass(100);
    expect(cluster.replies.get(1)).toMatchObject({ ok: true });
  });

  it('still withholds its vote if another message has raised the term', () => {
    const cluster = led(three, checkQuorum);
    cluster.event('b', {
      type: 'receive',
      from: 'c',
      message: { kind: 'append-rejected', term: 5, prevLogIndex: 0, hintIndex: 0, hintTerm: 0, round: 0 },
      nowMs: cluster.nowMs,
    });
    cluster.sync('b');
    expect(cluster.state('b').term).toBe(5);
    cluster.timeout('c');
    cluster.sync('c');
    deliverOne(cluster, 'request-vote', 'c', 'b');
    cluster.sync('b');
    expect(inFlight(cluster).filter((message) => message.startsWith('b>c'))).toEqual([]);
  });
});
