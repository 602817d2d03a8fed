import { expect, it } from 'vitest';
import { seededRandom } from '../../../src/base/random.ts';
import { Agenda, type PacedNemesis } from '../../../src/nemesis/paced/agenda.ts';
import { reached, tookNoSnapshot } from '../../../src/nemesis/paced/hard-case.ts';

function agendaOf(playsOnlyCases: boolean) {
  const cases: readonly string[] = ['interrupted-catch-up'];
  const paced = { nemesis: { name: 'partition' }, schedule: { cases, playsOnlyCases } } as PacedNemesis;
  return { paced, agenda: new Agenda([paced], seededRandom(1)) };
}

it.each([false, true])('repeats its cases instead of allowing episodes only with case=: %s', (playsOnlyCases) => {
  const { agenda, paced } = agendaOf(playsOnlyCases);
  expect(agenda.allowsEpisodes).toBe(false);
  agenda.recordResult(paced, reached('n1 got a snapshot'), 1);

  expect(agenda.allowsEpisodes).toBe(!playsOnlyCases);
  const turns = Array.from({ length: 30 }, () => agenda.nextCase(paced));
  expect(turns.some((hardCase) => hardCase !== null)).toBe(playsOnlyCases);
});

it('keeps a case that the run has reached before', () => {
  const { agenda, paced } = agendaOf(true);
  for (const result of [reached('n1 got a snapshot'), tookNoSnapshot('n2')]) {
    agenda.nextCase(paced);
    agenda.recordResult(paced, result, 1);
  }
  expect(agenda.isOutOfCases(paced)).toBe(false);
});
