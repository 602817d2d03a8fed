import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { seededRandom } from '../../../src/base/random.ts';
import {
  describeMembership,
  membershipShapes,
  membershipStages,
  nonVoters,
} from '../../../src/nemesis/faults/membership-shapes.ts';

const nodes = (count: number) => Array.from({ length: count }, (_, index) => `n${index + 1}`);

it('always changes the membership, leaves a voter, and gives each node one role', async () => {
  const inputs = fc.record({
    shape: fc.constantFrom(...membershipShapes),
    count: fc.integer({ min: 2, max: 9 }),
    share: fc.integer({ min: 1, max: 8 }),
    seed: fc.nat(),
  });
  await fc.assert(
    fc.property(inputs, ({ shape, count, share: targetCount, seed }) => {
      const all = nodes(count);
      const stages = membershipStages(shape, all, all.slice(0, Math.min(targetCount, count - 1)), seededRandom(seed));
      for (const { voters, learners } of stages) {
        expect(voters.length).toBeGreaterThan(0);
        expect(voters.length).toBeLessThan(count);
        expect(new Set([...voters, ...learners]).size).toBe(voters.length + learners.length);
      }
      expect(nonVoters(all, stages).length).toBeGreaterThan(0);
    }),
  );
});

it('replaces the chosen nodes with others', () => {
  const [removed, swapped] = membershipStages('replace', nodes(5), ['n1', 'n2'], seededRandom(3));
  expect(removed?.voters).toEqual(['n3', 'n4', 'n5']);
  expect(swapped?.voters).toHaveLength(3);
  expect(swapped?.voters).toEqual(expect.arrayContaining(['n1', 'n2']));
});

it('describes a membership', () => {
  expect(describeMembership(nodes(5), { voters: ['n1', 'n2'], learners: ['n3'] })).toMatchSnapshot();
  expect(describeMembership(nodes(2), { voters: ['n1', 'n2'], learners: [] })).toBe('voters n1 n2');
});
