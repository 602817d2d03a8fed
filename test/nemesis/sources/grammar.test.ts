import * as fc from 'fast-check';
import * as v from 'valibot';
import { describe, expect, it } from 'vitest';
import { seededRandom } from '../../../src/base/random.ts';
import { type Episode, episodeSchema, isRoleStep } from '../../../src/history/episode.ts';
import { isAbsence, isFaultStep, stepsByKind } from '../../../src/nemesis/player/fault-steps.ts';
import { drawEpisode } from '../../../src/nemesis/sources/grammar.ts';
import type { Vocabulary } from '../../../src/nemesis/sources/step-drawer.ts';
import { scaled, testSeed } from '../../support/scale.ts';

const seed = testSeed();
const vocabularies = fc.record({
  // A run is refused if no node could leave.
  kinds: fc.subarray([...stepsByKind.replicated]).filter((kinds) => kinds.some(isAbsence)),
  electionMs: fc.integer({ min: 1, max: 60_000 }),
  seesProtocol: fc.boolean(),
  isRealTime: fc.boolean(),
  hasBreakpoints: fc.boolean(),
});

function forAllEpisodes(check: (episode: Episode, vocabulary: Vocabulary) => void): Promise<void> {
  const property = fc.property(fc.nat(), vocabularies, (episodeSeed, vocabulary) =>
    check(drawEpisode(seededRandom(episodeSeed), vocabulary), vocabulary),
  );
  return fc.assert(property, { seed, numRuns: scaled(200) });
}

describe(`a drawn episode (seed ${seed})`, () => {
  it('fits its schema, and survives being stored', () =>
    forAllEpisodes((episode) => {
      expect(v.parse(episodeSchema, JSON.parse(JSON.stringify(episode)))).toStrictEqual(episode);
    }));

  it('has only the faults and waits that the run allows', () =>
    forAllEpisodes(({ steps }, { kinds, hasBreakpoints }) => {
      expect(steps.filter(({ kind }) => isFaultStep(kind) && !kinds.includes(kind))).toEqual([]);
      expect(steps.filter(({ wait }) => wait?.for === 'io' && !hasBreakpoints)).toEqual([]);
    }));

  it('lets the focus leave, then return, and then the cluster settle', () =>
    forAllEpisodes(({ steps }) => {
      fc.pre(!steps.some(({ wait }) => wait?.for === 'election'));
      const parts = steps
        .filter(isRoleStep)
        .filter(({ kind, target, forMs }) => kind === 'settle' || (target === 'focus' && forMs === undefined))
        .map(({ kind }) => (isAbsence(kind) ? 'leave' : kind))
        .filter((part) => ['leave', 'return', 'settle'].includes(part));
      expect([...new Set(parts)]).toEqual(['leave', 'return', 'settle']);
    }));

  it('lets a node return for each new leader that leaves, so that the next one can be elected', () =>
    forAllEpisodes(({ steps }) => {
      const elections = steps.flatMap(({ wait }, index) => (wait?.for === 'election' ? [index] : []));
      for (const [nth, end] of elections.slice(1).entries()) {
        const round = steps.slice(elections[nth], end).map(({ kind }) => kind);
        expect([round.filter(isAbsence).length, round.at(-1)]).toEqual([1, 'return']);
      }
    }));
});
