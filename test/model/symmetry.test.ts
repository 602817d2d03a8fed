import { describe, expect, it } from 'vitest';
import { type TwoPhaseState, twoPhaseCommit } from '../../examples/models/two-phase-commit.ts';
import { searchBreadthFirst } from '../../src/model/breadth-first.ts';
import { raftModel } from '../../src/model/raft/raft-model.ts';
import { defaultScope, type RaftScope } from '../../src/model/raft/scope.ts';
import { raftSymmetry } from '../../src/model/raft/symmetry.ts';
import { outcomeOf } from '../../src/model/search.ts';
import {
  busy,
  findMismatches,
  isQuick,
  kinds,
  mutantNames,
  scopes,
  searches,
  testEnabledEvents,
  testOutcomes,
  testReducedSearches,
  testRenaming,
} from './symmetry.fixtures.ts';

describe('a reduced search visits one state per equivalence class', () => {
  // Two levels less are a tenth of the states.
  testReducedSearches(searches.filter(isQuick).map(([name, scope, depth]) => [name, scope, depth - 2]));

  it('two-phase commit', () => {
    const plain = twoPhaseCommit({ managers: 4, symmetry: false });
    const symmetric = twoPhaseCommit({ managers: 4, symmetry: true });
    // The managers in any order, each with what the coordinator knows of it and what it has sent.
    const kind = ({ managers, prepared, sentPrepared, coordinator, sentDecision }: TwoPhaseState): string =>
      [
        coordinator,
        sentDecision,
        ...managers.map((at, id) => `${at},${prepared[id]},${sentPrepared[id]}`).sort(),
      ].join();
    expect(searchBreadthFirst({ ...symmetric, properties: [] }).unique).toBe(kinds(plain, kind, 99).kinds);
  });
});

describe('a node permutation', () => {
  testRenaming(scopes.filter(isQuick));

  it('fails the check if it skips leaders or votes', () => {
    const symmetry = raftSymmetry(busy);
    const leaders: typeof symmetry = {
      ...symmetry,
      history: (history) => ({ ...history, leaders: history.leaders.map(({ term }) => ({ term, node: 0 })) }),
    };
    const votes: typeof symmetry = {
      ...symmetry,
      local: (local, by) => {
        const { state, ...rest } = symmetry.local(local, by);
        const { role } = state;
        const forgetful = role.name === 'candidate' ? { ...role, votes: role.votes.map(() => 'n1') } : role;
        return { ...rest, state: { ...state, role: forgetful } };
      },
    };
    expect(findMismatches(busy, leaders)).not.toEqual([]);
    expect(findMismatches(busy, votes)).not.toEqual([]);
  });

  testEnabledEvents(scopes.filter(isQuick));
});

describe('a reduced search has the same outcome for each property', () => {
  testOutcomes(mutantNames.filter(isQuick));

  it('the correct core, searched exhaustively', () => {
    const scope: RaftScope = { ...defaultScope, broadcasts: 0, crashes: 0, lostWrites: false, maxTerm: 1 };
    const outcomes = [true, false].map((symmetry) => {
      const result = searchBreadthFirst(raftModel({ ...scope, symmetry }));
      expect(result.stopReason).toBeNull();
      return result.findings.map((finding) => outcomeOf(result, finding));
    });
    expect(outcomes[0]).toEqual(outcomes[1]);
    expect(new Set(outcomes[0])).toEqual(new Set(['holds']));
  });
});
