import { expect, it } from 'vitest';
import { builtInSystems } from '../../../src/controller/spec/definitions.ts';
import { drawnSpecOf, nemesesIn } from '../../support/spec.ts';

it('refuses a named nemesis that `survives` keeps out of episodes', () => {
  const system = { module: null, definition: { ...builtInSystems[0], survives: ['partition', 'kill:target=one'] } };
  const request = { backend: 'sim', system, episodes: 2 } as const;
  expect(nemesesIn(drawnSpecOf(request, 1))).toEqual(['partition']);
  expect(() => drawnSpecOf({ ...request, nemeses: ['partition', 'kill'] }, 1)).toThrow('no step for kill:target=one');
});
