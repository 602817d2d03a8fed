import { describe, expect, it } from 'vitest';
import type { Episode, PlayedEpisode } from '../../../src/history/episode.ts';
import { inTurn, onlyHardCases } from '../../../src/nemesis/sources/in-turn.ts';
import type { Source } from '../../../src/nemesis/sources/source.ts';
import { caseResult, drain, type Setting } from './drain.ts';

/** Returns a line for each episode. */
function outlineOf(source: Source, setting: Setting): string[] {
  return drain(source, setting).map(({ steps: [step, last] }) => {
    if (step?.kind !== 'nemesis') {
      return step?.kind === 'hard-case' ? `case ${step.name}` : 'random';
    }
    const minMs = last?.wait?.for === 'reaction' ? last.wait.minMs : undefined;
    const aim = step.aim && `at the ${step.aim.at}`;
    return [setting.nemeses[step.nemesis], aim, minMs && `for ${minMs} ms`].filter(Boolean).join(' ');
  });
}

/** A run without a time limit of the user's. */
const open = { timeLimitMs: 1000, overtimeMs: 200_000 };

describe('inTurn', () => {
  it('tests a failover, then each other nemesis, the hard cases, a second round and random episodes', () => {
    expect(outlineOf(inTurn, { ...open, nemeses: ['clock', 'pause', 'transfer'] })).toMatchInlineSnapshot(`
      [
        "pause at the leader for 5000 ms",
        "clock",
        "transfer",
        "case deposed-leader",
        "case interrupted-election",
        "case bare-majority",
        "clock for 5000 ms",
        "pause",
        "transfer",
        "random",
        "random",
      ]
    `);
  });

  it('fills the time limit with faults and random episodes by turns, and makes some faults long', () => {
    expect(outlineOf(inTurn, { timeLimitMs: 14_000, nemeses: ['pause'] }).slice(4)).toMatchInlineSnapshot(`
      [
        "pause",
        "random",
        "pause for 4000 ms",
        "random",
        "pause",
        "random",
        "pause",
        "pause",
        "pause",
        "pause for 500 ms",
      ]
    `);
    const faults = outlineOf(inTurn, { timeLimitMs: 30_000, nemeses: ['kill:target=one'] });
    expect(faults.flatMap((line, index) => (line.endsWith(' ms') ? index + 1 : []))).toEqual([1, 7, 14, 21, 28]);
  });

  it('plays neither hard cases nor random episodes with a nemesis that has options', () => {
    const outline = outlineOf(inTurn, { timeLimitMs: 30_000, nemeses: ['kill:target=one'] });
    expect(outline.filter((line) => !line.startsWith('kill'))).toEqual([]);
  });

  it('has only one long fault of each kind without elections, but a planned change is short', () => {
    const setting = { ...open, hasSpareReplica: false, electionTimeoutMs: undefined };
    expect(outlineOf(inTurn, { ...setting, nemeses: ['partition', 'kill', 'restart'] })).toMatchInlineSnapshot(`
      [
        "partition for 5000 ms",
        "kill for 5000 ms",
        "restart",
      ]
    `);
  });

  it('shortens long faults, so that all fit into a time limit', () => {
    const setting = { timeLimitMs: 4000, hasSpareReplica: false, nemeses: ['partition', 'kill'] };
    expect(outlineOf(inTurn, setting).slice(0, 2)).toEqual(['partition for 1000 ms', 'kill for 1500 ms']);
  });

  it('begins with the faults that have a time of their own', () => {
    const [first, second] = drain(inTurn, { timeLimitMs: 9000, nemeses: ['kill', 'pause:at=1:for=2'] });
    expect(first?.steps).toEqual([{ kind: 'nemesis', nemesis: 1, atMs: 1000, forMs: 2000 }]);
    expect(second?.steps[0]).toMatchObject({ nemesis: 0, aim: { at: 'leader' } });
  });
});

describe('the failover test of a system that states no election timeout', () => {
  const setting = { ...open, nemeses: ['pause'], electionTimeoutMs: undefined, hasStatus: false };
  const aimsOf = (episodes: readonly Episode[]) =>
    episodes.flatMap(({ steps: [step] }) => (step?.kind === 'nemesis' && step.aim ? step.aim.choice * 3 : []));

  it('tries each node, and no hard case follows if none had to be replaced', () => {
    const episodes = drain(inTurn, setting);
    expect([aimsOf(episodes), episodes.length]).toEqual([[0, 1, 2], 3]);
  });

  it('ends with the first election, to which the hard cases are scaled', () => {
    const episodes = drain(inTurn, { ...setting, resultOf: (_, nth) => ({ failoversMs: nth === 2 ? [800] : [] }) });
    expect(aimsOf(episodes)).toEqual([0, 1]);
    expect(episodes[2]).toMatchObject({ electionMs: 1000, steps: [{ kind: 'hard-case' }] });
  });
});

describe('a hard case', () => {
  const nemeses = ['partition:case=rival-logs+deposed-leader'];
  type Result = Partial<PlayedEpisode['hardCase']>;

  /** The first case, `A`, always has this result. The other one is reached. */
  function attemptsOf(result: Result, hasStatus = true): string {
    const [first] = outlineOf(onlyHardCases, { ...open, nemeses });
    const resultOf = (episode: Episode) => {
      const played = caseResult(episode, result);
      return `case ${played.hardCase?.name}` === first ? played : {};
    };
    const outline = outlineOf(onlyHardCases, { ...open, nemeses, hasStatus, resultOf });
    return outline.map((line) => (line === first ? 'A' : 'B')).join('');
  }

  it.each<[string, Result, string]>([
    ['is played once if it is reached', { reached: true }, 'AB'],
    ['or if nothing can show that it is', { isTried: true }, 'AB'],
    ['or if it cannot be', { isUnreachable: true }, 'AB'],
    ['gets two more attempts at the end if it is missed', {}, 'ABAA'],
    ['or if it has left the outcome to chance', { isTried: true, isRaced: true }, 'ABAA'],
  ])('%s', (_, result, attempts) => expect(attemptsOf(result)).toBe(attempts));

  it('is retried at once with the next node, if the leader can only be guessed', () => {
    expect(attemptsOf({}, false)).toBe('AAABAAAAAA');
    const resultOf = (episode: Episode) => caseResult(episode, {});
    const episodes = drain(onlyHardCases, { ...open, nemeses, hasStatus: false, resultOf }).slice(0, 3);
    expect(episodes.map(({ steps: [step] }) => step)).toMatchObject([{ guess: 0 }, { guess: 1 }, { guess: 2 }]);
  });

  it('is repeated until the time limit by the source hard-cases, which plays nothing else', () => {
    const outline = outlineOf(onlyHardCases, { timeLimitMs: 6000, nemeses });
    expect(outline.toSorted()).toEqual([...Array(3).fill('case deposed-leader'), ...Array(3).fill('case rival-logs')]);
  });

  it('is followed by no single fault, if the time only suffices for that', () => {
    expect(outlineOf(onlyHardCases, { timeLimitMs: 2400, nemeses })).toHaveLength(2);
  });

  it.each([
    ['is not repeated if it is out of reach', 1, 1],
    ['unless the run has reached it before', 3, 4],
  ])('%s', (_, firstUnreachable, count) => {
    const resultOf = (episode: Episode, number: number) => {
      const played = caseResult(episode, { isUnreachable: true });
      return played.hardCase?.name === 'rival-logs' && number >= firstUnreachable ? played : {};
    };
    const outline = outlineOf(onlyHardCases, { timeLimitMs: 8000, nemeses, resultOf });
    expect(outline.filter((line) => line === 'case rival-logs')).toHaveLength(count);
  });

  it('makes way for single faults if none can be reached', () => {
    const resultOf = (episode: Episode) => caseResult(episode, { isUnreachable: true });
    expect(outlineOf(onlyHardCases, { timeLimitMs: 3000, nemeses, resultOf }).at(-1)).toBe(nemeses[0]);
  });
});
