import { expect, it } from 'vitest';
import { seededRandom } from '../../src/base/random.ts';
import { limit, mix, phases, reserve, stagger, timeLimit } from '../../src/workload/generators.ts';
import type { IdleClient, OperationGenerator } from '../../src/workload/workload.ts';

const read = () => ({ f: 'read' });
const write = () => ({ f: 'write' });
const random = seededRandom(1);
const client: IdleClient = { number: 0, node: 'n1', busyClients: 0, elapsedMs: 0, random };

/** The successive results of a generator: names of operations, `pending` and `done`. */
function generate(
  generator: OperationGenerator,
  count: number,
  overridesAt: (time: number) => Partial<IdleClient> = () => ({}),
) {
  return Array.from({ length: count }, (_, time) => {
    const next = generator({ ...client, ...overridesAt(time) });
    return typeof next === 'string' ? next : next.f;
  });
}

it('mixes by weight', () => {
  const names = generate(mix([3, read], [1, write]), 10_000);
  expect(names.filter((name) => name === 'write').length / 10_000).toBeCloseTo(0.25, 1);
});

it('a mix continues with the other generators when one ends', () => {
  const names = generate(mix([1, limit(2, read)], [1, limit(3, write)]), 8);
  expect(names.slice(0, 5).sort()).toEqual(['read', 'read', 'write', 'write', 'write']);
  expect(names.slice(5)).toEqual(['done', 'done', 'done']);
});

it('a mix uses another generator if the chosen one has nothing for this client', () => {
  expect(new Set(generate(mix([1, () => 'pending'], [1, write]), 100))).toEqual(new Set(['write']));
  expect(generate(mix([1, () => 'pending']), 1)).toEqual(['pending']);
});

it('ends after a number of operations, or after a time', () => {
  expect(generate(limit(2, read), 3)).toEqual(['read', 'read', 'done']);
  const late = (time: number) => ({ elapsedMs: 500 + 100 * time });
  expect(generate(timeLimit(200, read), 3, late)).toEqual(['read', 'read', 'done']);
});

it('spaces operations by a mean interval', () => {
  const names = generate(stagger(50, read), 10_000, (time) => ({ elapsedMs: time }));
  expect(names.filter((name) => name === 'read').length).toBeGreaterThan(170);
  expect(names.filter((name) => name === 'read').length).toBeLessThan(230);
});

it('has no burst after a pause', () => {
  const names = generate(stagger(50, read), 20, (time) => ({ elapsedMs: time === 0 ? 0 : 10_000 + time }));
  expect(names.filter((name) => name === 'read').length).toBeLessThan(5);
});

it('starts a phase when all operations of the previous one have ended', () => {
  const busy = [0, 1, 2, 1, 0, 0, 1, 0];
  const names = generate(phases(limit(2, write), limit(1, read)), 8, (time) => ({ busyClients: busy[time] ?? 0 }));
  expect(names).toEqual(['write', 'write', 'pending', 'pending', 'read', 'done', 'done', 'done']);
});

it('reserves clients by number', () => {
  const names = generate(
    reserve([1, read], [2, write], () => ({ f: 'cas' })),
    5,
    (number) => ({ number }),
  );
  expect(names).toEqual(['read', 'write', 'write', 'cas', 'cas']);
});
