import { describe, expect, it } from 'vitest';
import { RaftError } from '../../../src/raft/errors.ts';
import type { SessionStamp } from '../../../src/raft/protocol/messages.ts';
import type { Raft } from '../../../src/raft/raft.ts';
import { withRetries } from '../../../src/raft/requests/retry.ts';
import { Session } from '../../../src/raft/requests/session.ts';
import { virtualClock } from '../../../src/simulator/world/clock.ts';
import { aloneInMemory, bytes, inMemory, recorder } from '../rafts.ts';

/**
 * A session over a cluster that is either silent or answers at once, and that knows what it was
 * sent: as the protocol does, it delivers each number once, and forgets those that were
 * acknowledged.
 */
function scene() {
  const clock = virtualClock();
  const delivered: number[] = [];
  const sent: SessionStamp[] = [];
  const cluster = { silent: false };
  const attempt = (stamp: SessionStamp, timeoutMs: number): Promise<number> =>
    clock.promise((resolve, reject) => {
      sent.push(stamp);
      clock.setTimer(cluster.silent ? timeoutMs : 1, () => {
        if (cluster.silent) {
          return reject(new RaftError('timeout', 'no answer', false));
        }
        if (!delivered.includes(stamp.sequence)) {
          delivered.push(stamp.sequence);
        }
        resolve(1 + delivered.indexOf(stamp.sequence));
      });
    });
  const pause = { generation: () => 0, waitForChange: async () => {}, onSuccess: () => {} };
  const session = new Session(7, {
    clock,
    defaultTimeoutMs: 10_000,
    maxPendingMessages: 100,
    position: () => 0,
    delayStop: () => () => {},
    trackPending: (_, wait) => wait(),
    send: (_, { restamp, timeoutMs }) =>
      withRetries(clock, pause, { timeoutMs, isIdempotent: true }, (each) => attempt(restamp(), each.timeoutMs)),
    broadcastAndApply: async (broadcast, timeoutMs) => ({ position: await broadcast(timeoutMs), result: 'result' }),
  });
  return { clock, cluster, sent, delivered, session };
}

const timeout = { code: 'timeout', definite: false };

describe('a message of a session', () => {
  it('can be broadcast again after a timeout, with the same number, and is delivered once', async () => {
    const { clock, cluster, session, sent, delivered } = scene();
    const message = session.message(bytes('m'));
    // The first attempt arrives, but its response is lost.
    delivered.push(1);
    cluster.silent = true;
    await expect(clock.drive(message.broadcast())).rejects.toMatchObject(timeout);
    cluster.silent = false;
    // Other messages proceed, without acknowledging the first one.
    expect(await clock.drive(session.broadcast(bytes('other')))).toBe(2);
    expect(await clock.drive(message.broadcast())).toBe(1);
    expect(await clock.drive(message.broadcast())).toBe(1);
    expect(new Set(sent.map(({ acknowledged }) => acknowledged))).toEqual(new Set([0]));
    await clock.drive(session.broadcast(bytes('last')));
    expect(sent.at(-1)).toEqual({ session: 7, sequence: 3, after: 0, acknowledged: 2 });
    expect(delivered).toEqual([1, 2, 3]);
  });

  it('is sent once, although `broadcast` is called again in the meantime', async () => {
    const { clock, session, sent } = scene();
    const message = session.message(bytes('m'));
    const outcomes = Promise.all([message.broadcast(), message.broadcast()]);
    expect(await clock.drive(outcomes)).toEqual([1, 1]);
    expect(sent).toHaveLength(1);
  });

  it('frees its slot when it is abandoned, and is not sent again', async () => {
    const { clock, cluster, session, sent } = scene();
    const message = session.message(bytes('m'));
    cluster.silent = true;
    await expect(clock.drive(message.broadcast({ timeoutMs: 500 }))).rejects.toMatchObject(timeout);
    message.abandon();
    const count = sent.length;
    await expect(message.broadcast()).rejects.toMatchObject({ code: 'already-acknowledged', definite: false });
    expect(sent).toHaveLength(count);
    cluster.silent = false;
    await clock.drive(session.broadcast(bytes('n')));
    expect(sent.at(-1)?.acknowledged).toBe(1);
  });
});

describe('a broadcast of a session', () => {
  it('is sent again soon if the first attempt was lost', async () => {
    const { clock, cluster, session } = scene();
    cluster.silent = true;
    const outcome = session.broadcast(bytes('m'));
    clock.setTimer(500, () => {
      cluster.silent = false;
    });
    const startedNs = clock.nowNs();
    expect(await clock.drive(outcome)).toBe(1);
    expect((clock.nowNs() - startedNs) / 1e6).toBeLessThan(1100);
  });

  it('waits for a free sequence number for half its timeout, and then fails with a definite error', async () => {
    const { clock, cluster, session, sent } = scene();
    cluster.silent = true;
    const retained = Array.from({ length: 100 }, () => session.message(bytes('m')));
    const open = await clock.drive(
      Promise.allSettled(retained.map((message) => message.broadcast({ timeoutMs: 100 }))),
    );
    expect(open.every(({ status }) => status === 'rejected')).toBe(true);
    const count = sent.length;
    const startedNs = clock.nowNs();
    const late = session.broadcast(bytes('late'), { timeoutMs: 3000 });
    await expect(clock.drive(late)).rejects.toMatchObject({ code: 'overloaded', definite: true });
    expect((clock.nowNs() - startedNs) / 1e6).toBe(1500);
    expect(sent).toHaveLength(count);
    cluster.silent = false;
    const waiting = session.broadcast(bytes('waits'), { timeoutMs: 3000 });
    await clock.drive(retained[0]!.broadcast());
    expect(await clock.drive(waiting)).toBe(2);
    expect(Math.max(...sent.map(({ sequence }) => sequence))).toBe(101);
  });

  it('frees its slot after a timeout', async () => {
    const { clock, cluster, session } = scene();
    cluster.silent = true;
    for (let at = 0; at < 150; at++) {
      await expect(clock.drive(session.broadcast(bytes('m'), { timeoutMs: 50 }))).rejects.toMatchObject(timeout);
    }
    cluster.silent = false;
    await clock.drive(session.broadcast(bytes('m')));
  });

  it('waits for a free sequence number, and the numbers are given in the order of the calls', async () => {
    const { clock, session, sent } = scene();
    let timers = 0;
    const { setTimer } = clock;
    clock.setTimer = (delayMs, fire) => {
      timers++;
      return setTimer(delayMs, fire);
    };
    const count = 5000;
    const positions = Array.from({ length: count }, (_, at) => session.broadcast(bytes(`${at}`)));
    expect(await clock.drive(Promise.all(positions))).toEqual(Array.from({ length: count }, (_, at) => at + 1));
    expect(sent.map(({ sequence }) => sequence)).toEqual(Array.from({ length: count }, (_, at) => at + 1));
    // One for the response, and one for the timeout of those that wait: nobody waits twice.
    expect(timers).toBe(2 * count - 100);
  });
});

it('a message with the same stamp is delivered once, even if it is broadcast on several nodes', async () => {
  const outcomes = await inMemory(3, { stateMachine: recorder().machine }, async (rafts) => {
    await Promise.all(rafts.map((raft) => raft.start()));
    const [first, second, third] = rafts as [Raft, Raft, Raft];
    const { id: session } = await first.openSession();
    const stamp = { session, sequence: 1, acknowledged: 0 };
    const positions = await Promise.all(rafts.map((raft) => raft.broadcast(bytes('once'), { timeoutMs: 5000, stamp })));
    const next = await second.apply(bytes('next'), {
      timeoutMs: 5000,
      stamp: { session, sequence: 2, acknowledged: 0 },
    });
    const again = await third.apply(bytes('once'), { timeoutMs: 5000, stamp }).catch((error: RaftError) => error);
    const gone = { session, sequence: 3, acknowledged: 2 };
    await first.broadcast(bytes('last'), { timeoutMs: 5000, stamp: gone });
    const late = await first.broadcast(bytes('once'), { timeoutMs: 5000, stamp }).catch((error: RaftError) => error);
    return { positions, next: next.position, again, late };
  });
  expect(outcomes).toMatchObject({
    positions: [1, 1, 1],
    next: 2,
    again: { position: 1, result: undefined },
    late: { code: 'already-acknowledged', definite: false },
  });
});

it.each([
  [{ session: 0, sequence: 1, acknowledged: 0 }, 'stamp.session is 0'],
  [{ session: 1, sequence: 0, acknowledged: 0 }, 'stamp.sequence is 0'],
  [{ session: 1, sequence: 1, acknowledged: 0, after: 1 }, 'stamp.after is 1'],
  [{ session: 1, sequence: 1, acknowledged: 1 }, 'stamp.acknowledged is 1 while the sequence number is 1'],
])('the stamp %j is rejected', async (stamp, message) => {
  const refused = await aloneInMemory({}, (raft) =>
    raft.broadcast(bytes('m'), { timeoutMs: 1000, stamp }).catch((error) => error),
  );
  expect(refused).toMatchObject({ code: 'bad-config', definite: true });
  expect(refused.message).toContain(message);
});

it('messages that wait for a number count for the memory limit of the node', { tags: 'slow' }, async () => {
  const large = new Uint8Array(1024 * 1024);
  const outcomes = await aloneInMemory({}, async (raft) => {
    const session = await raft.openSession();
    return await Promise.allSettled(Array.from({ length: 120 }, () => session.broadcast(large)));
  });
  const codes = outcomes.map((outcome) => (outcome.status === 'fulfilled' ? 'done' : outcome.reason.code));
  expect(new Set(codes)).toEqual(new Set(['done', 'overloaded']));
  expect(codes.filter((code) => code === 'done')).toHaveLength(63);
});
