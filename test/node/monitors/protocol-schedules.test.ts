// @module-tag integration

import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import type { ProtocolRule, RuleViolation } from '../../../src/checker/protocol.ts';
import type { Step } from '../../../src/raft/protocol/events.ts';
import { mutants } from '../../raft/protocol/mutants.ts';
import { Player, schedules } from '../../raft/protocol/schedules.ts';
import { scaled } from '../../support/scale.ts';

/**
 * Runs random schedules until the nodes violate a rule, and returns that rule. `step` replaces the
 * protocol's own function.
 */
async function firstViolation(maxSchedules: number, step?: Step): Promise<RuleViolation | undefined> {
  let violation: RuleViolation | undefined;
  const keepsRules = fc.property(schedules, ({ config, events: faults }) => {
    const player = new Player(config, { ...(step && { step }), goesOn: true });
    try {
      for (const fault of faults) {
        player.play(fault);
      }
    } catch {
      // A violated client guarantee is thrown as an exception.
    }
    violation = player.cluster.violations[0];
    return violation === undefined;
  });
  // Unlike `fc.sample`, this generates no more schedules than it plays.
  await fc.assert(keepsRules, { numRuns: maxSchedules, seed: 7, endOnFailure: true }).catch((error: unknown) => {
    if (violation === undefined) {
      throw error;
    }
  });
  return violation;
}

it('reports nothing for correct nodes, whatever the faults', async () => {
  expect(await firstViolation(scaled(50))).toBeUndefined();
});

it.each<[string, ProtocolRule, RegExp]>([
  ['a follower accepts before it has written', 'follower-progress', /matchIndex \d+ for (\w+), but \1 .*not stored/],
  ['a node forgets whom it has voted for', 'vote-majority', /term \d+.* no node .*a, b and c$/],
  ['a node votes for any log', 'election-restriction', /entry \d+ of term \d+.*entry \d+ of term \d+$/],
  ['a leader counts what it has not written', 'durable-log', /entry \d+.*completed writes.*entry \d+$/],
  ['every node answers reads by itself', 'fresh-read', /position \d+.*position \d+ was committed/],
  ['a leader does not tell what a read must see', 'fresh-read', /position \d+.*position \d+ was committed/],
  ['a session forgets what it has delivered', 'delivered-once', /position \d+.*position \d+$/],
  ['an answer is called certain that is not', 'premature-ack', /failed definitely/],
  ['a deposed leader forgets who waits', 'stuck-request', /dropped it$/],
  ['a node never votes for others', 'spurious-rejection', /its vote in term \d+/],
])('reports the violated rule if %s', async (name, rule, sentence) => {
  const violations = await firstViolation(1000, mutants.find((mutant) => mutant.name === name)?.step);
  expect(violations).toMatchObject({ rule, nodes: expect.any(Array), sentence: expect.stringMatching(sentence) });
});
