import { describe, expect, it, type TestOptions } from 'vitest';
import { searchBreadthFirst } from '../../../src/model/breadth-first.ts';
import { equalPlain } from '../../../src/model/plain-hash.ts';
import { raftModel } from '../../../src/model/raft/raft-model.ts';
import { defaultScope, type Protocol, type RaftScope, raftLiteScope } from '../../../src/model/raft/scope.ts';
import { outcomeOf } from '../../../src/model/search.ts';
import type { Delivery, Step } from '../../../src/raft/protocol/events.ts';
import { recover, step } from '../../../src/raft/protocol/step.ts';
import { mutantNamed } from '../mutants/mutants.ts';
import { membersOf } from '../mutants/planting.ts';
import { withProperties } from '../with-properties.ts';

const oneTerm: RaftScope = { ...defaultScope, crashes: 0, lostWrites: false, maxTerm: 1, symmetry: true };

function violated(scope: RaftScope, protocol: Protocol): { names: string[]; sentences: string[] } {
  const model = raftModel(scope, protocol);
  const result = searchBreadthFirst(model);
  const found = result.findings.filter((finding) => outcomeOf(result, finding) === 'violated');
  return {
    names: found.map(({ property }) => property.name),
    sentences: found.flatMap(({ path }) => {
      const end = path?.steps.at(-1)?.state;
      return end === undefined ? [] : model.view(end).nodes.flatMap(({ local }) => local.deliveryError ?? []);
    }),
  };
}

const delivering = (change: (delivery: Delivery) => Delivery[]): Protocol => ({
  step: (state, event) => {
    const next = step(state, event);
    const effects = next.effects.map((effect) =>
      effect.type === 'deliver' ? { ...effect, deliveries: effect.deliveries.flatMap(change) } : effect,
    );
    return { ...next, effects };
  },
  recover,
});

function testWrongDeliveries(scope: typeof oneTerm, options: TestOptions = {}): void {
  it.each<[string, (delivery: Delivery) => Delivery[], string]>([
    ['nothing', () => [], 'has committed 1 messages and delivered 0'],
    ['twice', (delivery) => [delivery, delivery], 'delivers position 1, expected 2'],
    [
      'another payload',
      (delivery) => [{ ...delivery, payload: Uint8Array.of(9) }],
      'delivers a payload that differs from entry 2',
    ],
    ['a position too high', (delivery) => [{ ...delivery, position: 2 }], 'delivers position 2, expected 1'],
    ['the index of a no-op', (delivery) => [{ ...delivery, index: 1 }], 'delivers a payload that differs from entry 1'],
    ['an index beyond', (delivery) => [{ ...delivery, index: 3 }], 'delivers entry 3, which is not committed'],
  ])('%s', options, (_, change, sentence) => {
    const { names, sentences } = violated(scope, delivering(change));
    expect(names).toEqual(['Delivered In Order']);
    expect([sentence, 'acknowledges the message at position 1 before delivering it']).toEqual(
      expect.arrayContaining(sentences),
    );
    expect(sentences.length).toBeGreaterThan(0);
  });
}

function propertiesOf(scope: RaftScope): string[] {
  return raftModel(scope).properties.map(({ name }) => name);
}

describe('what a node delivers', () => {
  testWrongDeliveries(oneTerm);
  testWrongDeliveries(raftLiteScope(3, 'unordered-nonduplicating', true), { tags: 'slow' });

  it('precedes the response', () => {
    const late: Step = (state, event) => {
      const { effects, ...next } = step(state, event);
      const deliveries = effects.filter(({ type }) => type === 'deliver');
      return { ...next, effects: [...effects.filter(({ type }) => type !== 'deliver'), ...deliveries] };
    };
    const { names, sentences } = violated(oneTerm, { step: late, recover });
    expect(names).toEqual(['Delivered In Order']);
    expect(sentences).toContain('acknowledges the message at position 1 before delivering it');
  });

  it('decides Log Liveness', () => {
    const model = raftModel(oneTerm, mutantNamed('nothing-delivered').protocol);
    const liveness = model.properties.filter(({ name }) => name === 'Log Liveness');
    const result = searchBreadthFirst(withProperties(model, liveness));
    expect(result.findings.map((finding) => outcomeOf(result, finding))).toEqual(['never']);
  });
});

describe('client guarantees', () => {
  it('are violated if a broadcast is committed twice', () => {
    const twice: Step = (state, event) => {
      const next = step(state, event);
      if (event.type !== 'receive' || event.message.kind !== 'forward') {
        return next;
      }
      const again = step(next.state, event);
      return { state: again.state, effects: [...next.effects, ...again.effects] };
    };
    expect(violated(oneTerm, { step: twice, recover }).names).toEqual(['No Duplicates']);
  });

  it('are not checked on a network that duplicates requests, which the library never does', () => {
    const names = ['Definite Failures Have No Effect', 'No Duplicates'];
    expect(propertiesOf(defaultScope)).toEqual(expect.arrayContaining(names));
    const repeated = propertiesOf({ ...defaultScope, network: 'unordered-duplicating' });
    expect(repeated.filter((name) => names.includes(name))).toEqual([]);
  });
});

describe('the examples of a scope', () => {
  it.each<[string, Partial<RaftScope>, number]>([
    ['Committed Outlives Leader', { maxTerm: 2, broadcasts: 0 }, 8],
    ['Lost Write Recovered', { crashes: 1, lostWrites: true, broadcasts: 0 }, 7],
    ['Read Served', { reads: 1, broadcasts: 0 }, 8],
    ['Deposed Leader Overwritten', { maxTerm: 2, broadcasts: 0 }, 7],
  ])('%s', (name, more, steps) => {
    const model = raftModel({ ...oneTerm, ...more });
    const expected = model.properties.filter((property) => property.name === name);
    const { findings } = searchBreadthFirst(withProperties(model, expected));
    expect(findings.map(({ path }) => path?.steps.length)).toEqual([steps]);
  });

  it('are only expected if the scope allows them', () => {
    const impossible = [
      'Deposed Leader Overwritten',
      'Committed Outlives Leader',
      'Lost Write Recovered',
      'Read Served',
    ];
    const names = propertiesOf({ ...defaultScope, nodes: 1, members: 1, crashes: 0 });
    expect(names.filter((name) => impossible.includes(name))).toEqual([]);
  });
});

describe("raft-lite's properties", () => {
  it.each([
    ['Election Safety', 'two-votes'],
    ['State Machine Safety', 'not-truncated'],
  ])('%s is violated by %s, and holds without it', (name, mutant) => {
    const { scope, protocol } = mutantNamed(mutant);
    const outcomeWith = (tested: Protocol, limits = {}) => {
      const model = raftModel({ ...scope, compat: 'raft-lite' }, tested);
      const only = model.properties.filter((property) => property.name === name);
      const result = searchBreadthFirst(withProperties(model, only), limits);
      return { outcome: outcomeOf(result, result.findings[0]!), depth: result.findings[0]?.path?.steps.length };
    };
    const { outcome, depth } = outcomeWith(protocol);
    expect(outcome).toBe('violated');
    expect(outcomeWith({ step, recover }, { depth }).outcome).not.toBe('violated');
  });
});

it('a stopped node is a violation, also in the scope of raft-lite', { tags: 'slow' }, () => {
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

describe('the initial disks of a scope can be reached from empty disks', { tags: 'slow' }, () => {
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
