import { expect, it } from 'vitest';
import { searchBreadthFirst } from '../../src/model/breadth-first.ts';
import { raftModel } from '../../src/model/raft/raft-model.ts';
import { defaultScope, type Protocol, type RaftScope } from '../../src/model/raft/scope.ts';
import { outcomeOf } from '../../src/model/search.ts';
import type { Delivery } from '../../src/raft/protocol/events.ts';
import { recover, step } from '../../src/raft/protocol/step.ts';

export const oneTerm: RaftScope = { ...defaultScope, crashes: 0, lostWrites: false, maxTerm: 1, symmetry: true };

export function violated(scope: RaftScope, protocol: Protocol): { names: string[]; sentences: string[] } {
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

export function testWrongDeliveries(scope: typeof oneTerm): void {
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
  ])('%s', (_, change, sentence) => {
    const { names, sentences } = violated(scope, delivering(change));
    expect(names).toEqual(['Delivered In Order']);
    expect([sentence, 'acknowledges the message at position 1 before delivering it']).toEqual(
      expect.arrayContaining(sentences),
    );
    expect(sentences.length).toBeGreaterThan(0);
  });
}
