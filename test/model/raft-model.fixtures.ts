import { expect, it } from 'vitest';
import { searchBreadthFirst } from '../../src/model/breadth-first.ts';
import { raftModel } from '../../src/model/raft/raft-model.ts';
import { defaultScope, type RaftScope } from '../../src/model/raft/scope.ts';
import { outcomeOf, type PropertyOutcome, type SearchResult } from '../../src/model/search.ts';
import type { mutants } from './mutants/mutants.ts';
import { membersOf } from './mutants/planting.ts';
import { replayOnDrivers } from './replay/replay.ts';

export function outcomes<State, Action>(result: SearchResult<State, Action>): Record<string, PropertyOutcome> {
  return Object.fromEntries(result.findings.map((finding) => [finding.property.name, outcomeOf(result, finding)]));
}

/** The property that each mutant violates first, and after how many steps. */
export const found: Readonly<Record<string, [property: string, steps: number]>> = {
  'vote-not-kept': ['Election Safety', 8],
  'two-votes': ['Election Safety', 6],
  'vote-for-shorter-log': ['Leader Completeness', 8],
  'not-truncated': ['Log Matching', 6],
  'commit-beyond-match': ['State Machine Safety', 7],
  'vote-before-durable': ['Election Safety', 10],
  'old-leader-followed': ['No Assertion Failure', 10],
  'old-term-committed': ['Leader Completeness', 11],
  'nothing-delivered': ['Delivered In Order', 8],
  'other-delivered': ['Delivered In Order', 8],
  'delivered-twice': ['Delivered In Order', 8],
  'errors-definite': ['Definite Failures Have No Effect', 10],
  'read-without-round': ['Linearizable Reads', 14],
  'round-of-earlier-term': ['Responses Follow Requests', 13],
  'read-before-noop': ['Linearizable Reads', 16],
  'stamp-ignored': ['No Duplicates', 3],
  'prevote-counted': ['Election Safety', 10],
  'transferee-not-compared': ['Leader Completeness', 17],
  'older-snapshot-installed': ['Delivered In Order', 8],
  'conflicting-suffix-kept': ['Log Matching', 6],
  'installed-before-stored': ['No Assertion Failure', 7],
  'compacted-beyond-commit': ['No Assertion Failure', 6],
  'piece-taken-twice': ['Snapshots Are Committed', 7],
  'sessions-not-restored': ['No Duplicates', 7],
  'members-not-restored': ['Election Safety', 2],
  'change-in-one-step': ['Election Safety', 18],
  'joint-by-new-alone': ['Leader Completeness', 18],
  'members-when-committed': ['Election Safety', 15],
  'removed-leader-counted': ['Leader Completeness', 4],
  'learner-counted': ['Leader Completeness', 12],
  'change-definitely-lost': ['Definite Failures Have No Effect', 10],
  'early-ack': ['Leader Completeness', 14],
  'lost-ack': ['Acknowledged Is Committed', 4],
  'stale-read': ['Linearizable Reads', 9],
  'forgotten-vote': ['Election Safety', 6],
  'hasty-membership': ['Election Safety', 18],
  'forgetful-snapshot': ['Delivered In Order', 3],
  'forgotten-sessions': ['No Duplicates', 9],
};

/** The search takes a second or more. */
export const slow = [
  'old-term-committed',
  'early-ack',
  'errors-definite',
  'read-without-round',
  'read-before-noop',
  'transferee-not-compared',
];

export function testMutants(cases: typeof mutants): void {
  it.each(cases.map((mutant) => [mutant.name, mutant] as const))('%s', async (name, mutant) => {
    const model = raftModel(mutant.scope, mutant.protocol);
    const result = searchBreadthFirst(model);
    const violated = result.findings.filter((finding) => outcomeOf(result, finding) === 'violated');
    expect(violated.map(({ property, path }) => [property.name, path?.steps.length])).toContainEqual(found[name]);
    for (const { path } of violated) {
      if (path !== null) {
        await replayOnDrivers(model, mutant.scope, mutant.protocol, path);
      }
    }
  });
}

export const small: RaftScope = { ...defaultScope, broadcasts: 0, crashes: 0, lostWrites: false, symmetry: true };
export const withLearner = membersOf('n1', 'n2~');
export const singleNode: RaftScope = { ...small, nodes: 1, members: 1, symmetry: false };

export function testScopes(cases: readonly [string, RaftScope][]): void {
  it.each(cases)('%s', (_, scope) => {
    const result = searchBreadthFirst(raftModel(scope));
    expect(result.stopReason).toBeNull();
    expect(new Set(Object.values(outcomes(result)))).toEqual(new Set(['holds']));
  });
}
