import { expect, it } from 'vitest';
import { plantedBug } from '../../src/node/program/bugs.ts';
import type { Step } from '../../src/raft/protocol/events.ts';
import { step } from '../../src/raft/protocol/step.ts';
import { scaled } from '../support/scale.ts';
import { violatedGuarantees } from './busy-cluster.ts';

const seeds = Array.from({ length: scaled(1) }, (_, index) => index + 1);

it.each(seeds)('Raft keeps its guarantees under faults (seed %i)', async (seed) => {
  expect(await violatedGuarantees(seed)).toEqual([]);
});

const endlessLeases: Step = (state, event) => {
  const { role } = state;
  if (event.type !== 'read' || role.name !== 'leader' || role.leaseUntilMs === null) {
    return step(state, event);
  }
  return step({ ...state, role: { ...role, leaseUntilMs: Number.MAX_VALUE } }, event);
};

function planted(name: string): Step {
  const bug = plantedBug(name);
  if (bug.target !== 'protocol') {
    throw new Error(`${name} is no bug of the protocol`);
  }
  return bug.plant(step);
}

it.each([
  ['leases never end', endlessLeases, / read up to /],
  ['sessions are forgotten', planted('forgotten-sessions'), /applied twice/],
  ['messages are acknowledged too early', planted('lost-ack'), / was acknowledged/],
])('a violation is detected if %s', { tags: 'slow' }, async (_, faulty, found) => {
  const broken = new Set<string>();
  for (let seed = 4; seed <= 24 && ![...broken].some((promise) => found.test(promise)); seed++) {
    for (const promise of await violatedGuarantees(seed, faulty)) {
      broken.add(promise);
    }
  }
  expect([...broken]).toContainEqual(expect.stringMatching(found));
});
