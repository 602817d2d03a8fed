import { describe, expect, it } from 'vitest';
import { searchBreadthFirst } from '../../src/model/breadth-first.ts';
import { raftModel } from '../../src/model/raft/raft-model.ts';
import { defaultScope, type RaftScope } from '../../src/model/raft/scope.ts';
import { outcomeOf } from '../../src/model/search.ts';
import type { Step } from '../../src/raft/protocol/events.ts';
import { recover, step } from '../../src/raft/protocol/step.ts';
import { mutantNamed } from './mutants/mutants.ts';
import { oneTerm, testWrongDeliveries, violated } from './raft-properties.fixtures.ts';
import { withProperties } from './with-properties.ts';

function propertiesOf(scope: RaftScope): string[] {
  return raftModel(scope).properties.map(({ name }) => name);
}

describe('what a node delivers', () => {
  testWrongDeliveries(oneTerm);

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
