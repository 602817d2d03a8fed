import { describe, expect, it } from 'vitest';
import { searchBreadthFirst } from '../../src/model/breadth-first.ts';
import { equalPlain } from '../../src/model/plain-hash.ts';
import { raftModel } from '../../src/model/raft/raft-model.ts';
import { type RaftScope, raftLiteScope } from '../../src/model/raft/scope.ts';
import { outcomeOf } from '../../src/model/search.ts';
import { mutantNamed } from './mutants/mutants.ts';
import { membersOf } from './mutants/planting.ts';
import { oneTerm, testWrongDeliveries, violated } from './raft-properties.fixtures.ts';
import { withProperties } from './with-properties.ts';

describe('what a node delivers', () => {
  testWrongDeliveries(raftLiteScope(3, 'unordered-nonduplicating', true));
});

it('a stopped node is a violation, also in the scope of raft-lite', () => {
  const scope = { ...raftLiteScope(3, 'unordered-nonduplicating', true), broadcasts: 0 };
  expect(violated(scope, mutantNamed('old-leader-followed').protocol).names).toContain('No Assertion Failure');
});

/** The steps that lead to a mutant's initial state, and their count. */
const runs: Readonly<Record<string, [steps: number, more: Partial<RaftScope>]>> = {
  'old-term-committed': [10, { maxTerm: 2 }],
  'not-truncated': [10, { maxTerm: 2 }],
  'conflicting-suffix-kept': [11, { maxTerm: 2, broadcasts: 1, snapshots: 1 }],
  'installed-before-stored': [4, { changes: [membersOf('n1', 'n2~')], snapshots: 1 }],
  'piece-taken-twice': [4, { changes: [membersOf('n1', 'n2~')], snapshots: 1, broadcasts: 1 }],
  'members-not-restored': [12, { changes: [membersOf('n2')], snapshots: 1 }],
  'removed-leader-counted': [12, { changes: [membersOf('n2')] }],
  'learner-counted': [10, { changes: [membersOf('n1', 'n2~', 'n3~')] }],
};

describe('the initial disks of a scope can be reached from empty disks', () => {
  it.each(Object.entries(runs))('%s', (name, [steps, more]) => {
    const { scope } = mutantNamed(name);
    const { nodes, members } = scope;
    const model = raftModel({ ...oneTerm, nodes, members, broadcasts: 0, symmetry: false, ...more });
    const disks = scope.initialCluster?.disks ?? [];
    const left = {
      name: 'left',
      expectation: 'sometimes',
      holds: (state: ReturnType<typeof model.initialStates>[number]) =>
        model.view(state).nodes.every(({ local }, id) => equalPlain(local.disk, disks[id])),
    } as const;
    const result = searchBreadthFirst(withProperties(model, [left]), { depth: steps + 1 });
    expect(result.findings.map((finding) => outcomeOf(result, finding))).toEqual(['holds']);
  });
});
