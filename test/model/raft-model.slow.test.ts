import { describe, expect, it } from 'vitest';
import { searchBreadthFirst } from '../../src/model/breadth-first.ts';
import type { Path } from '../../src/model/path.ts';
import { raftModel } from '../../src/model/raft/raft-model.ts';
import { type RaftScope, raftLiteScope } from '../../src/model/raft/scope.ts';
import type { SearchResult } from '../../src/model/search.ts';
import { mutants } from './mutants/mutants.ts';
import { found, outcomes, singleNode, slow, testMutants, testScopes, withLearner } from './raft-model.fixtures.ts';

describe('the search finds each mutant by a shortest path, which the driver can replay', () => {
  testMutants(mutants.filter(({ name }) => slow.includes(name)));

  it.each(mutants.map((mutant) => [mutant.name, mutant] as const))(
    '%s: the correct core has no violation in the same scope',
    (name, mutant) => {
      const depth = Math.min(8, (found[name]?.[1] ?? 10) + 2);
      const result = searchBreadthFirst(raftModel(mutant.scope), { depth });
      expect(Object.values(outcomes(result))).not.toContain('violated');
    },
  );
});

describe('the core passes an exhaustive search with', () => {
  const large: [string, RaftScope][] = [
    ['snapshots of one node', { ...singleNode, broadcasts: 2, snapshots: 2, crashes: 2, lostWrites: true, maxTerm: 3 }],
    [
      'snapshot transfers',
      { ...singleNode, nodes: 2, broadcasts: 2, snapshots: 1, changes: [withLearner], maxTerm: 1 },
    ],
  ];

  testScopes(large);
});

describe("raft-lite's nondeterminism", () => {
  it('has the same states in every run, and the properties of its model', () => {
    const result = searchBreadthFirst(raftModel(raftLiteScope(3, 'unordered-nonduplicating', false)), { depth: 9 });
    expect(result).toMatchObject({ states: 95_914, unique: 45_466, stopReason: 'depth', completeDepth: 9 });
    expect(outcomes(result)).toEqual({
      'Election Liveness': 'holds',
      'Log Liveness': 'holds',
      'Election Safety': 'open',
      'State Machine Safety': 'open',
      'Delivered In Order': 'open',
      'No Assertion Failure': 'open',
    });
    expect(lengths(result)).toEqual({ 'Election Liveness': 3, 'Log Liveness': 8 });
  });
});

function lengths<State, Action>({ findings }: SearchResult<State, Action>): Record<string, number> {
  const seen = findings.filter(
    (finding): finding is typeof finding & { path: Path<State, Action> } => finding.path !== null,
  );
  return Object.fromEntries(seen.map(({ property, path }) => [property.name, path.steps.length]));
}
