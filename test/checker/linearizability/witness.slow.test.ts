import { describe, expect, it } from 'vitest';
import { describeViolation } from '../../../src/checker/linearizability/explain.ts';
import { findWitness } from '../../../src/checker/linearizability/witness.ts';
import { unlimited } from './histories.ts';
import { lockedTwice } from './witness.fixtures.ts';

describe('the search for a witness in a long history', () => {
  it('stops at the deadline and returns the best witness so far', () => {
    const part = lockedTwice(20_000, 18_000);
    let steps = 0;
    const model = {
      ...part.problem.model,
      step: (state: unknown, action: unknown) => {
        steps++;
        return part.problem.model.step(state, action);
      },
    };
    const timeIsUp = { ...unlimited, deadlineReached: () => true };
    const witness = findWitness({ ...part.problem, model }, { explained: 36_001 }, timeIsUp);
    expect(steps).toBe(0);
    expect(describeViolation(part, witness).operations).toHaveLength(2 * part.problem.calls.length);
  });
});
