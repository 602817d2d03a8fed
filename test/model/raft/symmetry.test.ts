import { describe, expect, it, type TestOptions } from 'vitest';
import { type TwoPhaseState, twoPhaseCommit } from '../../../examples/models/two-phase-commit.ts';
import { seededRandom } from '../../../src/base/random.ts';
import type { SystemState } from '../../../src/model/actors/state-hash.ts';
import { searchBreadthFirst } from '../../../src/model/breadth-first.ts';
import type { Model } from '../../../src/model/model.ts';
import { stateFingerprint } from '../../../src/model/path.ts';
import { equalPlain } from '../../../src/model/plain-hash.ts';
import { type RaftModel, raftModel } from '../../../src/model/raft/raft-model.ts';
import { defaultScope, type RaftScope, raftLiteScope } from '../../../src/model/raft/scope.ts';
import { raftSymmetry } from '../../../src/model/raft/symmetry.ts';
import { outcomeOf } from '../../../src/model/search.ts';
import { recover, step } from '../../../src/raft/protocol/step.ts';
import { scaled } from '../../support/scale.ts';
import { mutants } from '../mutants/mutants.ts';
import { inverse, permutations, Renamer, renamed, renamedBy } from '../renaming.ts';
import { withProperties } from '../with-properties.ts';

const walks = scaled(10, 60);
const isQuick = (_: unknown, index: number): boolean => index % 3 === 1;
const isSlow = (row: unknown, index: number): boolean => !isQuick(row, index);

/** Two permutations that generate all others: a swap and a rotation. */
const generators = [
  [1, 0, 2],
  [1, 2, 0],
].map((predicate) => permutations.findIndex((order) => order.join() === predicate.join()));

/**
 * All states up to a depth, and their number of equivalence classes. `kind` returns a state's
 * class.
 */
function kinds<State>(plain: Model<State, unknown>, kind: (state: State) => string, depth: number) {
  const seen = new Set<string>();
  const found = new Set<string>();
  let level: State[] = [];
  const reach = (state: State): void => {
    const key = stateFingerprint(plain, state);
    if (seen.has(key)) {
      return;
    }
    seen.add(key);
    found.add(kind(state));
    level.push(state);
  };
  for (const state of plain.initialStates()) {
    reach(state);
  }
  for (let at = 1; at < depth; at++) {
    const before = level;
    level = [];
    for (const state of before) {
      for (const action of plain.actions(state)) {
        const next = plain.next(state, action);
        if (next !== null) {
          reach(next);
        }
      }
    }
  }
  return { states: seen.size, kinds: found.size };
}

/**
 * Samples states with random walks. Half start after an election, because early crashes would
 * otherwise dominate.
 */
function sampleStates(model: RaftModel, steps: number): SystemState[] {
  const random = seededRandom(5);
  const states: SystemState[] = [];
  const elected = model.properties.filter(({ name }) => name === 'Election Liveness');
  const path = searchBreadthFirst(withProperties(model, elected)).findings[0]?.path;
  const starts = [...model.initialStates(), ...(path?.steps.slice(-1) ?? []).map(({ state }) => state)];
  for (let walk = 0; walk < walks; walk++) {
    let state = starts[walk % starts.length]!;
    for (let step = 0; step < steps; step++) {
      states.push(state);
      const next = successors(model, state);
      if (next.length === 0) {
        break;
      }
      state = random.pick(next);
    }
  }
  return states;
}

function successors(model: RaftModel, state: SystemState): SystemState[] {
  return model
    .actions(state)
    .map((action) => model.next(state, action))
    .filter((next) => next !== null);
}

const busy: RaftScope = { ...defaultScope, reads: 1, crashes: 2, heartbeats: 1 };

const searches: [string, RaftScope, number][] = [
  ['the default scope', defaultScope, 9],
  ['reads, crashes and heartbeats', busy, 8],
  ['disks that take no time', { ...busy, lostWrites: false }, 7],
  ['an ordered, lossy network', { ...busy, network: 'ordered', lossy: true }, 7],
  ['messages that come again', { ...busy, network: 'unordered-duplicating' }, 7],
  ['snapshots and sessions', { ...busy, snapshots: 2, retries: 1, broadcasts: 0, reads: 0, lostWrites: false }, 7],
  ['prevotes, looks at the quorum, transfers', { ...busy, preVote: true, checkQuorum: true, transfers: 1 }, 7],
  ["raft-lite's nondeterminism", raftLiteScope(3, 'unordered-nonduplicating', false), 8],
];

function testReducedSearches(cases: typeof searches, options: TestOptions = {}): void {
  it.each(cases)('%s', options, (_, scope, depth) => {
    const plain = raftModel({ ...scope, symmetry: false });
    const symmetric = raftModel({ ...scope, symmetry: true }, { step, recover }, plain.memory);
    const renamer = new Renamer(plain, scope);
    const counted = kinds(plain, (state) => renamer.kind(state), depth);
    const reduced = searchBreadthFirst(withProperties(symmetric, []), { depth });
    const full = searchBreadthFirst(withProperties(plain, []), { depth });
    expect(full.unique).toBe(counted.states);
    expect(reduced.unique).toBe(counted.kinds);
    // Three nodes have six permutations, so no equivalence class has more than six states.
    expect(reduced.unique).toBeGreaterThanOrEqual(full.unique / 6);
    expect(reduced.unique).toBeLessThan(full.unique / 2);
  });
}

const scopes: [string, RaftScope][] = [
  ['reads, crashes and heartbeats', busy],
  ['an ordered, lossy network', { ...busy, network: 'ordered', lossy: true }],
  ['snapshots and sessions', { ...busy, snapshots: 3, retries: 2, reads: 0 }],
  ['prevotes, looks at the quorum, transfers', { ...busy, preVote: true, checkQuorum: true, transfers: 1 }],
  ["raft-lite's nondeterminism", raftLiteScope(3, 'unordered-nonduplicating', false)],
];

function testRenaming(cases: typeof scopes, options: TestOptions = {}): void {
  it.each(cases)('renames every node reference and is invertible: %s', options, (_, scope) => {
    const mismatches = findMismatches(scope, raftSymmetry(scope));
    expect(mismatches.slice(0, 1)).toEqual([]);
  });
}

function testEnabledEvents(cases: typeof scopes, options: TestOptions = {}): void {
  it.each(cases)('preserves the enabled events: %s', options, (_, scope) => {
    const model = raftModel(scope);
    const renamer = new Renamer(model, scope);
    const states = sampleStates(model, 25);
    const views = states.map((state) => model.view(state));
    const hasCrashedLeader = views.some(({ nodes, history }) =>
      history.leaders.some(({ node }) => nodes[node]?.up === false),
    );
    const hasVotes = views.some(({ nodes }) => nodes.some(({ local }) => local.state.role.name === 'candidate'));
    // If no property uses the history, leaders are not recorded in it.
    expect([hasCrashedLeader, hasVotes]).toEqual([scope.compat === null, true]);
    for (const state of states) {
      const next = successors(model, state);
      for (const order of generators) {
        const before = next.map((item) => renamer.renamed(item, order).join());
        const after = successors(model, renamer.renamed(state, order)).map((item) => item.join());
        expect(after.sort()).toEqual(before.sort());
      }
    }
  });
}

/**
 * Returns the sampled state parts that a symmetry permutes differently from the reference, or not
 * invertibly.
 */
function findMismatches(scope: RaftScope, symmetry: ReturnType<typeof raftSymmetry>): unknown[] {
  const model = raftModel(scope);
  const renamer = new Renamer(model, scope);
  const parts = new Set(sampleStates(model, 25).flatMap((state) => renamer.partsOf(state)));
  return [...parts]
    .map((part) => renamer.value(part))
    .filter((value) =>
      permutations.some((by) => {
        const permuted = renamedBy(symmetry, value, by);
        const restored = renamedBy(symmetry, permuted, inverse(by));
        return !equalPlain(permuted, renamed(value, by, scope.compat === 'raft-lite')) || !equalPlain(restored, value);
      }),
    );
}

const mutantNames = [
  'vote-not-kept',
  'two-votes',
  'vote-for-shorter-log',
  'vote-before-durable',
  'lost-ack',
  'forgotten-vote',
];

function testOutcomes(cases: typeof mutantNames, options: TestOptions = {}): void {
  it.each(cases)('%s', options, (name) => {
    const mutant = mutants.find((known) => known.name === name);
    if (mutant === undefined) {
      throw new Error(`no mutant ${name}`);
    }
    const outcomes = (symmetry: boolean) => {
      const result = searchBreadthFirst(raftModel({ ...mutant.scope, symmetry }, mutant.protocol));
      return result.findings.map((finding) => [outcomeOf(result, finding), finding.path?.steps.length]);
    };
    expect(outcomes(true)).toEqual(outcomes(false));
  });
}

describe('a reduced search visits one state per equivalence class', () => {
  // Two levels less are a tenth of the states.
  testReducedSearches(searches.filter(isQuick).map(([name, scope, depth]) => [name, scope, depth - 2]));
  testReducedSearches(searches, { tags: 'slow' });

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
  testRenaming(scopes.filter(isSlow), { tags: 'slow' });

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
  testEnabledEvents(scopes.filter(isSlow), { tags: 'slow' });
});

describe('a reduced search has the same outcome for each property', () => {
  testOutcomes(mutantNames.filter(isQuick));
  testOutcomes(mutantNames.filter(isSlow), { tags: 'slow' });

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
