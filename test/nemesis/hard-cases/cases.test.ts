import { expect, it } from 'vitest';
import { plannedCases } from '../../../src/nemesis/hard-cases/cases.ts';
import { parseNemesis } from '../../../src/nemesis/spec.ts';
import { specOf } from '../../support/spec.ts';

const namesOf = (...nemeses: string[]) =>
  plannedCases(nemeses.map(parseNemesis)).map(({ hardCase, nemesis }) => `${nemesis} ${hardCase.name}`);

it('plans only the cases that case= names, and none for a nemesis with other options', () => {
  expect(namesOf('partition:case=rival-logs', 'kill:target=one')).toEqual(['partition rival-logs']);
});

it('plans a case that needs partitions only together with them', () => {
  expect(namesOf('pause')).not.toContain('pause rival-candidates');
  expect(namesOf('pause', 'partition')).toContain('pause rival-candidates');
});

it.each([
  ['partition:case=rival-logs', 2, /3 (or more )?nodes/],
  ['kill:case=rival-logs', 3, /there is no kill case/],
  ['power:case=bare-majority', 3, /needs partition, pause or kill/],
  ['partition:case=rival-logs:nodes=n1', 3, /cannot be combined with nodes=/],
  ['partition:case=rival-logs:every=2', 3, /cannot be combined with every=/],
  ['pause:case=rival-candidates', 3, /another nemesis/],
])('rejects %s with %i nodes', (nemesis, nodeCount, message) => {
  expect(() => specOf({ backend: 'sim', nemeses: [nemesis], nodeCount }, 1)).toThrow(message);
});
