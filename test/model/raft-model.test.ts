import { describe, expect, it } from 'vitest';
import { searchBreadthFirst } from '../../src/model/breadth-first.ts';
import { raftModel } from '../../src/model/raft/raft-model.ts';
import { defaultScope, type InitialCluster } from '../../src/model/raft/scope.ts';
import { mutants } from './mutants/mutants.ts';
import { diskWith, membersOf, noop } from './mutants/planting.ts';
import { outcomes, singleNode, slow, small, testMutants, testScopes, withLearner } from './raft-model.fixtures.ts';

describe('the search finds each mutant by a shortest path, which the driver can replay', () => {
  testMutants(mutants.filter(({ name }) => !slow.includes(name)));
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
});

const deposed: InitialCluster = {
  disks: [diskWith(2, null, [noop(1)]), diskWith(2, 'n2', [noop(2)]), diskWith(2, 'n2', [])],
  committed: [],
};
