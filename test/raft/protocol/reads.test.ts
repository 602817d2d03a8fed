import { describe, expect, it } from 'vitest';
import { beat, counted, deliverOne, inFlight, led, three } from './scenes.ts';

describe('reads (ReadIndex, section 6.4 of the dissertation)', () => {
  it('are served on any node once the leader has confirmed its leadership', () => {
    const cluster = led(three);
    cluster.broadcast('a', 1);
    cluster.settle();
    cluster.read('b', 2);
    expect(cluster.replies.has(2)).toBe(false);
    cluster.settle();
    expect(cluster.replies.get(2)).toEqual({ ok: true, index: 2, position: 1 });
    expect(cluster.delivered('b')).toEqual(['m1']);
  });

  it('are not served by a leader that was deposed without noticing it', () => {
    const cluster = led(three);
    cluster.read('a', 1);
    cluster.settle(['a']);
    expect(cluster.replies.has(1)).toBe(false);
    cluster.timeout('b');
    cluster.settle(['a']);
    beat(cluster, 'b');
    expect(cluster.replies.get(1)).toEqual({ ok: false, code: 'leadership-lost', definite: true });
  });

  it('need responses to messages that were sent after the request', () => {
    const cluster = led(three);
    cluster.timeout('a', 'heartbeat');
    for (const name of ['b', 'c']) {
      deliverOne(cluster, 'append-entries', 'a', name);
      cluster.sync(name);
    }
    cluster.read('a', 1);
    for (const name of ['b', 'c']) {
      deliverOne(cluster, 'append-accepted', name, 'a');
    }
    expect(cluster.replies.has(1)).toBe(false);
    cluster.settle();
    expect(cluster.replies.get(1)).toMatchObject({ ok: true });
  });

  it('that arrive during a round share the next one', () => {
    const cluster = led(three);
    const rounds = counted(cluster, 'append-entries', () => {
      for (let id = 1; id <= 10; id++) {
        cluster.read('a', id);
      }
      cluster.settle();
    });
    expect(rounds).toBe(4);
    expect(cluster.replies.size).toBe(10);
  });

  it('are also confirmed by a rejection, because its sender follows the leader', () => {
    const cluster = led(three);
    cluster.broadcast('a', 1);
    cluster.drop(() => true);
    cluster.read('a', 2);
    deliverOne(cluster, 'append-entries', 'a', 'b');
    cluster.sync('b');
    deliverOne(cluster, 'append-rejected', 'b', 'a');
    expect(cluster.replies.get(2)).toMatchObject({ ok: true });
  });

  it('wait for the next heartbeat if the round is lost', () => {
    const cluster = led(three);
    cluster.read('a', 1);
    cluster.drop(() => true);
    beat(cluster, 'a');
    expect(cluster.replies.get(1)).toMatchObject({ ok: true });
  });

  it('wait until the contacted node has applied the log far enough', () => {
    const cluster = led(three);
    cluster.broadcast('a', 1);
    cluster.settle(['c']);
    cluster.read('c', 2);
    deliverOne(cluster, 'forward-read', 'c', 'a');
    deliverOne(cluster, 'append-entries', 'a', 'b');
    cluster.sync('b');
    deliverOne(cluster, 'append-accepted', 'b', 'a');
    deliverOne(cluster, 'read-index', 'a', 'c');
    expect(cluster.replies.has(2)).toBe(false);
    cluster.settle();
    beat(cluster, 'a');
    expect(cluster.replies.get(2)).toEqual({ ok: true, index: 2, position: 1 });
  });

  it('do not wait for later messages that a follower commits in the same step', () => {
    const cluster = led(three);
    cluster.broadcast('a', 1);
    cluster.settle(['c']);
    cluster.read('c', 2);
    deliverOne(cluster, 'forward-read', 'c', 'a');
    deliverOne(cluster, 'append-entries', 'a', 'b');
    cluster.sync('b');
    deliverOne(cluster, 'append-accepted', 'b', 'a');
    deliverOne(cluster, 'read-index', 'a', 'c');

    cluster.broadcast('a', 3);
    cluster.settle(['c']);
    expect(cluster.delivered('c')).toEqual([]);

    beat(cluster, 'a');
    expect(cluster.delivered('c')).toEqual(['m1', 'm3']);
    expect(cluster.replies.get(2)).toEqual({ ok: true, index: 2, position: 1 });
  });

  it('at a new leader wait until it has committed an entry of its term', () => {
    const cluster = led(three);
    cluster.broadcast('a', 1);
    cluster.settle(['c']);
    cluster.timeout('b');
    cluster.sync('b');
    deliverOne(cluster, 'request-vote', 'b', 'c');
    cluster.sync('c');
    deliverOne(cluster, 'vote', 'c', 'b');
    expect(cluster.leader).toBe('b');
    cluster.read('b', 2);
    expect(cluster.replies.has(2)).toBe(false);
    cluster.settle();
    expect(cluster.replies.get(2)).toMatchObject({ ok: true, position: 1 });
  });

  it('at a new leader do not wait for an entry that may never be committed', () => {
    const cluster = led(three);
    // Ten messages reach b only, who then leads term 2; c follows it, and lacks the entry before
    // its first.
    for (let id = 1; id <= 10; id++) {
      cluster.broadcast('a', id);
    }
    while (inFlight(cluster).includes('a>b append-entries')) {
      deliverOne(cluster, 'append-entries', 'a', 'b');
      cluster.sync('b');
      deliverOne(cluster, 'append-accepted', 'b', 'a');
    }
    cluster.crash('a');
    cluster.drop(() => true);
    cluster.timeout('b');
    cluster.sync('b');
    deliverOne(cluster, 'request-vote', 'b', 'c');
    cluster.sync('c');
    deliverOne(cluster, 'vote', 'c', 'b');
    deliverOne(cluster, 'append-entries', 'b', 'c');
    // Its rejection confirms b's leadership, but the entries that c must wait for are lost with b.
    cluster.read('c', 11);
    deliverOne(cluster, 'forward-read', 'c', 'b');
    cluster.sync('c');
    cluster.drop(({ message }) => message.kind === 'append-rejected' && message.round === 0);
    for (const { from, to, message } of [...cluster.network]) {
      if (to === 'c' && message.kind === 'append-entries') {
        deliverOne(cluster, 'append-entries', from, to);
      }
    }
    cluster.sync('c');
    while (inFlight(cluster).includes('c>b append-rejected')) {
      deliverOne(cluster, 'append-rejected', 'c', 'b');
    }
    while (inFlight(cluster).includes('b>c read-index')) {
      deliverOne(cluster, 'read-index', 'b', 'c');
    }
    cluster.crash('b');
    cluster.drop(() => true);
    cluster.restart('a');
    for (let i = 0; i < 2; i++) {
      cluster.timeout('a');
      cluster.settle();
    }
    expect(cluster.leader).toBe('a');
    expect(cluster.state('a').commitIndex).toBe(2);
    expect(cluster.replies.get(11)).toMatchObject({ ok: false });
  });
});
