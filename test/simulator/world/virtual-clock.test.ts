import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { sleep } from '../../../src/base/ports/clock.ts';
import { virtualClock } from '../../../src/simulator/world/clock.ts';

const MS = 1e6;

describe('virtualClock', () => {
  it('runs events in time order, and ties in scheduling order', async () => {
    await fc.assert(
      fc.property(fc.array(fc.nat(20)), async (delays) => {
        const clock = virtualClock();
        const ran: { at: number; number: number }[] = [];
        delays.forEach((delay, number) => {
          clock.schedule(delay, () => ran.push({ at: clock.nowNs(), number }));
        });
        await clock.run();
        const expected = delays
          .map((at, number) => ({ at, number }))
          .sort((a, b) => a.at - b.at || a.number - b.number);
        expect(ran).toEqual(expected);
      }),
    );
  });

  it('advances to a given time', async () => {
    const clock = virtualClock();
    const ran: number[] = [];
    for (const at of [5, 10, 11]) {
      clock.schedule(at, () => ran.push(at));
    }
    await clock.run(10);
    expect([ran, clock.nowNs()]).toEqual([[5, 10], 10]);
    await clock.run(20);
    expect([ran, clock.nowNs()]).toEqual([[5, 10, 11], 20]);
  });

  it('runs all promise continuations before the next event, including those of native promises', async () => {
    const clock = virtualClock();
    const log: string[] = [];
    const phase = async (name: string): Promise<void> => {
      for (let i = 0; i < 3; i++) {
        await sleep(clock, 1);
        log.push(`${name}${i} awake`);
        for (let j = 0; j < 20; j++) {
          await Promise.resolve();
        }
        log.push(`${name}${i} on`);
      }
    };
    clock.schedule(1 * MS, () => log.push('event 1'));
    clock.schedule(2 * MS + 1, () => log.push('event 2'));
    await clock.drive(Promise.all([phase('a'), phase('b')]));
    expect(log.slice(0, 9)).toEqual([
      'event 1',
      ...['a0 awake', 'a0 on', 'b0 awake', 'b0 on'],
      ...['a1 awake', 'a1 on', 'b1 awake', 'b1 on'],
    ]);
    expect(log[9]).toBe('event 2');
  });

  it('runs `soon` callbacks at the current time, after already queued events', async () => {
    const clock = virtualClock();
    const ran: string[] = [];
    const note = (what: string) => ran.push(`${what} at ${clock.nowNs()}`);
    clock.schedule(5, () => {
      clock.soon(() => note('soon'));
      note('one');
    });
    clock.schedule(5, () => note('two'));
    clock.schedule(6, () => note('later'));
    await clock.run();
    expect(ran).toEqual(['one at 5', 'two at 5', 'soon at 5', 'later at 6']);
  });

  it('runs until a promise settles, and distinguishes a deadlock from a timeout', async () => {
    const clock = virtualClock();
    expect(await clock.drive(sleep(clock, 10).then(() => 'slept'))).toBe('slept');
    expect(clock.nowNs()).toBe(10 * MS);
    await expect(clock.drive(Promise.reject(new Error('failed')))).rejects.toThrow('failed');
    await expect(clock.drive(new Promise(() => {}))).rejects.toMatchObject({ code: 'deadlock' });
    const tick = (): void => void clock.setTimer(1, tick);
    tick();
    await expect(clock.drive(new Promise(() => {}), 100 * MS)).rejects.toMatchObject({ code: 'virtual-timeout' });
  });

  it('rethrows errors from events, and can continue afterwards', async () => {
    const clock = virtualClock();
    const ran: number[] = [];
    clock.schedule(1, () => {
      throw new Error('a bug');
    });
    clock.schedule(2, () => ran.push(2));
    await expect(clock.run()).rejects.toThrow('a bug');
    await clock.run();
    expect(ran).toEqual([2]);
  });
});

describe('a virtual process', () => {
  it('gets no events while paused, and gets them in order after resuming', async () => {
    const clock = virtualClock();
    const { process, clock: own } = clock.startProcess('n1');
    const fired: string[] = [];
    for (const delayMs of [10, 20, 30, 40]) {
      own.setTimer(delayMs, () => fired.push(`${delayMs} at ${own.nowNs() / MS}`));
    }
    clock.schedule(15 * MS, () => process.pause());
    // The process resumes first at 40 ms, so its deferred events run before the timer that is due
    // then.
    clock.schedule(35 * MS, () => process.resume());
    await clock.run();
    expect(fired).toEqual(['10 at 10', '20 at 35', '30 at 35', '40 at 40']);
  });

  it('keeps event order if resumed exactly at an event and paused again while catching up', async () => {
    const clock = virtualClock();
    const { process, clock: own } = clock.startProcess('n1');
    const fired: number[] = [];
    clock.schedule(5 * MS, () => process.pause());
    clock.schedule(40 * MS, () => process.resume());
    for (const delayMs of [10, 20, 30, 40]) {
      own.setTimer(delayMs, () => {
        fired.push(delayMs);
        if (delayMs === 20) {
          process.pause();
        }
      });
    }
    await clock.run();
    expect(fired).toEqual([10, 20]);
    process.resume();
    await clock.run();
    expect(fired).toEqual([10, 20, 30, 40]);
  });

  it('can cancel a timer that expired while it was paused', async () => {
    const clock = virtualClock();
    const { process, clock: own } = clock.startProcess('n1');
    const fired: string[] = [];
    own.setTimer(10, () => election.cancel());
    const election = own.setTimer(20, () => fired.push('election'));
    process.pause();
    clock.schedule(30 * MS, () => process.resume());
    await clock.run();
    expect(fired).toEqual([]);
  });

  it('gets no events after it is killed, including deferred ones', async () => {
    const clock = virtualClock();
    const { process, clock: own } = clock.startProcess('n1');
    const fired: string[] = [];
    own.setTimer(1, () => fired.push('held'));
    own.setTimer(5, () => fired.push('after'));
    own.soon(() => fired.push('soon'));
    process.pause();
    await clock.run(2 * MS);
    process.kill();
    process.resume();
    await clock.run();
    expect(fired).toEqual([]);
  });
});

describe('a hold', () => {
  it('stops virtual time before the next event', async () => {
    const clock = virtualClock();
    const ran: string[] = [];
    clock.schedule(1, () => {
      const release = clock.hold();
      setImmediate(() => {
        ran.push('real work');
        release();
      });
    });
    clock.schedule(2, () => ran.push('next event'));
    await clock.run();
    expect(ran).toEqual(['real work', 'next event']);
  });

  it('that ends at once does not let real events run inside a simulated process', async () => {
    const clock = virtualClock();
    const { process, clock: own } = clock.startProcess('n1');
    let isInside = false;
    process.enter = (event) => {
      isInside = true;
      event();
      return () => {
        isInside = false;
      };
    };
    for (let delayMs = 1; delayMs < 200; delayMs++) {
      own.setTimer(delayMs, () => undefined);
    }
    const seen: boolean[] = [];
    clock.schedule(0, () => {
      setImmediate(() => seen.push(isInside));
      queueMicrotask(clock.hold());
    });
    await clock.run();
    expect(seen).toEqual([false]);
  });
});
