import { describe, expect, it } from 'vitest';
import type { Outcome } from '../../../src/base/errors.ts';
import { type LogPosition, PendingCalls } from '../../../src/raft/driver/pending-calls.ts';
import { RaftError } from '../../../src/raft/errors.ts';
import { virtualClock } from '../../../src/simulator/world/clock.ts';

const index = { ok: true, index: 7, position: 5 } as const;

function setUp() {
  const clock = virtualClock();
  const abandoned: number[] = [];
  const waiting = new PendingCalls(clock, 2, (requestId) => abandoned.push(requestId));
  const received: string[] = [];
  const hears = (name: string) => (outcome: Outcome<LogPosition>) => {
    const code = outcome.ok ? `at ${outcome.value.position}` : outcome.error.code;
    received.push(`${name} ${code}`);
  };
  return { clock, waiting, abandoned, received, hears };
}

describe('reads issued in one event loop turn', () => {
  it('share one request, and all are answered', () => {
    const { waiting, received, hears } = setUp();
    expect(waiting.takeReads()).toBeNull();
    for (const name of ['a', 'b']) {
      waiting.addRead(100, hears(name));
    }
    const requestId = waiting.takeReads()!;
    waiting.addRead(100, hears('c'));
    waiting.complete(requestId, index);
    expect(received).toEqual(['a at 5', 'b at 5']);
    expect(waiting.takeReads()).not.toBe(requestId);
  });

  it('have their own timeouts, and their request is abandoned with the last one', async () => {
    const { clock, waiting, abandoned, received, hears } = setUp();
    waiting.addRead(100, hears('a'));
    waiting.addRead(300, hears('b'));
    const requestId = waiting.takeReads()!;
    await clock.run(200e6);
    expect([received, abandoned]).toEqual([['a timeout'], []]);
    await clock.run(400e6);
    expect([received, abandoned]).toEqual([['a timeout', 'b timeout'], [requestId]]);
    waiting.complete(requestId, index);
    expect(received).toHaveLength(2);
  });

  it('may time out before they reach the protocol', async () => {
    const { clock, waiting, abandoned, received, hears } = setUp();
    waiting.addRead(100, hears('a'));
    await clock.run(200e6);
    expect([received, abandoned, waiting.takeReads()]).toEqual([['a timeout'], [], null]);
  });
});

describe('requests', () => {
  it('are answered once, time out, or end with the node', async () => {
    const { clock, waiting, abandoned, received, hears } = setUp();
    const first = waiting.add(100, hears('first'));
    const second = waiting.add(100, hears('second'));
    waiting.complete(first, index);
    waiting.complete(first, index);
    await clock.run(200e6);
    expect([received, abandoned]).toEqual([['first at 5', 'second timeout'], [second]]);
    waiting.add(100, hears('third'));
    waiting.addRead(100, hears('read'));
    waiting.failAll(new RaftError('stopped', 'it was stopped', false));
    await clock.run();
    expect(received.slice(2)).toEqual(['third stopped', 'read stopped']);
  });
});
