import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import type { Call, Problem, SequentialModel } from '../../../src/checker/linearizability/model.ts';
import { longestOrders } from '../../../src/checker/linearizability/orders.ts';
import { scaled, testSeed } from '../../support/scale.ts';
import { unlimited } from './histories.ts';

const seed = testSeed();
const numRuns = scaled(200);

interface Action {
  readonly f: 'read' | 'write';
  readonly value: number;
}

/** The minimal model that the order enumeration needs. */
const register = {
  step: (state: number, { f, value }: Action) => (f === 'write' || value === state ? [value] : []),
  stateKey: String,
} as unknown as SequentialModel<number, Action>;

const calls = fc
  .array(
    fc.record({
      f: fc.constantFrom('read' as const, 'write' as const),
      value: fc.nat(2),
      at: fc.nat(12),
      lasts: fc.nat(4),
    }),
    { minLength: 1, maxLength: 6 },
  )
  .map((drawn) =>
    drawn
      .map(({ f, value, at: i, lasts }, index): Call<Action> => {
        // Invocation times are even and completion times odd, so that all are distinct.
        const invoked = 20 * i + 2 * index;
        return { action: { f, value }, invoked, completed: invoked + 20 * lasts + 1, required: true };
      })
      .sort((a, b) => a.invoked - b.invoked),
  );

/**
 * The calls that real-time order allows next: those invoked before any remaining call completed.
 */
function allowed(left: readonly Call<Action>[]): readonly Call<Action>[] {
  return left.filter((call) => left.every(({ completed }) => completed > call.invoked));
}

function maxLinearized(left: readonly Call<Action>[], state: number): number {
  const lengths = allowed(left).flatMap((call) =>
    register.step(state, call.action).map(
      (next) =>
        1 +
        maxLinearized(
          left.filter((other) => other !== call),
          next,
        ),
    ),
  );
  return Math.max(0, ...lengths);
}

it('finds the longest valid orders, and the operations that cannot follow them', async () => {
  const property = fc.property(calls, (drawn) => {
    const problem: Problem<number, Action> = { model: register, initial: 0, calls: drawn };
    const orders = longestOrders(problem, unlimited) ?? [];
    expect(orders.length).toBeGreaterThan(0);
    for (const { steps, blocked } of orders) {
      expect(steps.length).toBe(maxLinearized(drawn, 0));
      let left: readonly Call<Action>[] = drawn;
      let state = 0;
      for (const step of steps) {
        const call = drawn[step.index]!;
        expect(allowed(left)).toContain(call);
        expect(register.step(state, call.action)).toEqual([step.state]);
        left = left.filter((other) => other !== call);
        state = step.state as number;
      }
      expect(blocked.map((index) => drawn[index])).toEqual(allowed(left));
      for (const index of blocked) {
        expect(register.step(state, drawn[index]!.action)).toEqual([]);
      }
    }
  });
  await fc.assert(property, { seed, numRuns });
});
