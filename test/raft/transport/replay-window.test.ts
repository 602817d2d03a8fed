import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { ReplayWindow, windowSize } from '../../../src/raft/transport/replay-window.ts';

describe('a replay window', () => {
  it('accepts each number within the window once, in any order and with gaps', () => {
    const window = new ReplayWindow();
    expect([5, 3, 5, 9, 3, 4, 9, 1].map((number) => window.accept(number))).toEqual([
      ...[true, true, false, true, false, true, false, true],
    ]);
  });

  it('accepts the oldest number in the window, and none before', () => {
    const window = new ReplayWindow();
    window.accept(10 * windowSize);
    expect(window.accept(9 * windowSize)).toBe(false);
    expect(window.accept(9 * windowSize + 1)).toBe(true);
    expect(window.accept(9 * windowSize + 1)).toBe(false);
  });

  it('behaves like a set of all received numbers', async () => {
    const jump = fc.oneof(fc.integer({ min: -20, max: 20 }), fc.integer({ min: -2 * windowSize, max: 3000 }));
    await fc.assert(
      fc.property(fc.array(jump, { maxLength: 400 }), (jumps) => {
        const window = new ReplayWindow();
        const came = new Set<number>();
        let highest = 0;
        let number = 1;
        for (const by of jumps) {
          number = Math.max(1, number + by);
          const expected = !came.has(number) && number > highest - windowSize;
          expect(window.accept(number)).toBe(expected);
          if (expected) {
            came.add(number);
          }
          highest = Math.max(highest, number);
        }
      }),
    );
  });
});
