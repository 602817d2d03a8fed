import { describe, expect, it, type TestOptions } from 'vitest';
import { searchBreadthFirst } from '../../../src/model/breadth-first.ts';
import type { Path } from '../../../src/model/path.ts';
import { raftModel } from '../../../src/model/raft/raft-model.ts';
import { defaultScope, type InitialCluster, type RaftScope, raftLiteScope } from '../../../src/model/raft/scope.ts';
import { outcomeOf, type PropertyOutcome, type SearchResult } from '../../../src/model/search.ts';
import { mutants } from '../mutants/mutants.ts';
import { diskWith, membersOf, noop } from '../mutants/planting.ts';
import { replayOnDrivers } from '../replay/replay.ts';

function outcomes<State, Action>(result: SearchResult<State, Action>): Record<string, PropertyOutcome> {
  return Object.fromEntries(result.findings.map((finding) => [finding.property.name, outcomeOf(result, finding)]));
}

/** The property that each mutant violates first, and after how many steps. */
const found: Readonly<Record<string, [property: string, steps: number]>> = {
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
const slow = [
  'old-term-committed',
  'early-ack',
  'errors-definite',
  'read-without-round',
  'read-before-noop',
  'transferee-not-compared',
];

function testMutants(cases: typeof mutants, options: TestOptions = {}): void {
  it.each(cases.map((mutant) => [mutant.name, mutant] as const))('%s', options, async (name, mutant) => {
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

const small: RaftScope = { ...defaultScope, broadcasts: 0, crashes: 0, lostWrites: false, symmetry: true };
const withLearner = membersOf('n1', 'n2~');
const singleNode: RaftScope = { ...small, nodes: 1, members: 1, symmetry: false };

function testScopes(cases: readonly [string, RaftScope][], options: TestOptions = {}): void {
  it.each(cases)('%s', options, (_, scope) => {
    const result = searchBreadthFirst(raftModel(scope));
    expect(result.stopReason).toBeNull();
    expect(new Set(Object.values(outcomes(result)))).toEqual(new Set(['holds']));
  });
}

describe('the search finds each mutant by a shortest path, which the driver can replay', () => {
  testMutants(mutants.filter(({ name }) => !slow.includes(name)));
  testMutants(
    mutants.filter(({ name }) => slow.includes(name)),
    { tags: 'slow' },
  );

  it.each(mutants.map((mutant) => [mutant.name, mutant] as const))(
    '%s: the correct core has no violation in the same scope',
    { tags: 'slow' },
    (name, mutant) => {
      const depth = Math.min(8, (found[name]?.[1] ?? 10) + 2);
      const result = searchBreadthFirst(raftModel(mutant.scope), { depth });
      expect(Object.values(outcomes(result))).not.toContain('violated');
    },
  );
});

describe('the core', () => {
  it('has no violation in a complete search, which finds all examples', () => {
    const result = searchBreadthFirst(raftModel({ ...small, broadcasts: 1, maxTerm: 1 }));
    expect(result.stopReason).toBeNull();
    expect(new Set(Object.values(outcomes(result)))).toEqual(new Set(['holds']));
  });

  it('overwrites what a deposed leader had appended', () => {
    const result = searchBreadthFirst(raftModel({ ...small, initialCluster: deposed, maxTerm: 3 }), {
      depth: 8,
    });
    expect(outcomes(result)).toMatchObject({ 'Deposed Leader Overwritten': 'holds', 'Log Matching': 'open' });
  });

  it('elects a leader and responds to clients in a single-node cluster', () => {
    const result = searchBreadthFirst(raftModel({ ...defaultScope, nodes: 1, members: 1, crashes: 2, maxTerm: 3 }));
    expect(result.stopReason).toBeNull();
    expect(outcomes(result)).toMatchObject({
      'Election Liveness': 'holds',
      'Log Liveness': 'holds',
      'No Assertion Failure': 'holds',
    });
  });

  it('serves reads at positions between the known and the committed ones', () => {
    const result = searchBreadthFirst(raftModel({ ...small, broadcasts: 1, reads: 1, maxTerm: 1 }), { depth: 9 });
    expect(outcomes(result)).toMatchObject({ 'Linearizable Reads': 'open', 'Read Served': 'holds' });
  });
});

describe('the core passes an exhaustive search with', () => {
  testScopes([
    ['a session', { ...singleNode, retries: 2, snapshots: 1, crashes: 1, maxTerm: 3 }],
    ['a member replacement', { ...singleNode, nodes: 2, changes: [membersOf('n2')], crashes: 1, lostWrites: true }],
    ['a learner that becomes a voter', { ...singleNode, nodes: 2, changes: [withLearner, membersOf('n1', 'n2')] }],
    ['PreVote and CheckQuorum', { ...small, nodes: 2, members: 2, preVote: true, checkQuorum: true, maxTerm: 1 }],
    ['transfers', { ...small, nodes: 2, members: 2, transfers: 1 }],
  ]);

  const large: [string, RaftScope][] = [
    ['snapshots of one node', { ...singleNode, broadcasts: 2, snapshots: 2, crashes: 2, lostWrites: true, maxTerm: 3 }],
    [
      'snapshot transfers',
      { ...singleNode, nodes: 2, broadcasts: 2, snapshots: 1, changes: [withLearner], maxTerm: 1 },
    ],
  ];

  testScopes(large, { tags: 'slow' });
});

const deposed: InitialCluster = {
  disks: [diskWith(2, null, [noop(1)]), diskWith(2, 'n2', [noop(2)]), diskWith(2, 'n2', [])],
  committed: [],
};

describe("raft-lite's nondeterminism", { tags: 'slow' }, () => {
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
