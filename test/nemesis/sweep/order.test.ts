import { expect, it } from 'vitest';
import { seededRandom } from '../../../src/base/random.ts';
import { emptyMemory, mergeMemories, withoutFixed } from '../../../src/nemesis/sweep/memory.ts';
import { describeProgress, describeUnswept, progressOf } from '../../../src/nemesis/sweep/progress.ts';
import { events, sweepOn } from './server.ts';

const surveys = ['survey catch-up', 'survey lag/150', 'survey lag/600', 'survey start'];
const pairs = [
  'hold catch-up log caught up',
  'hold lag/600 create /snap',
  'hold lag/600 rename /db',
  'hold start log started',
  'hold start truncate /wal',
  'kill lag/600 create /snap',
  'kill lag/600 rename /db',
  'kill lag/600 send #1 to port 7 of *',
  'kill start truncate /wal',
];
const round = surveys.length + pairs.length;
const seeds = [1, 2, 3, 4, 5, 6];

it.each(seeds)('tries each pair once in a round, and then again in another order (seed %d)', (seed) => {
  const { tasks } = sweepOn(emptyMemory, 2 * round, { seed });
  const [first, second] = [tasks.slice(0, round), tasks.slice(round)];
  expect(first.toSorted()).toEqual([...pairs, ...surveys]);
  expect(second.toSorted()).toEqual([...pairs, ...surveys]);
  expect(second).not.toEqual(first);
  expect(first.findLastIndex((task) => /^kill.* \//.test(task))).toBeLessThan(
    first.findIndex((task) => /^hold/.test(task)),
  );
});

it('goes on where earlier runs have stopped', () => {
  let memory = emptyMemory;
  const tasks = Array.from({ length: round }, (_, seed) => {
    const run = sweepOn(memory, 1, { seed });
    memory = mergeMemories(memory, run.learned);
    return run.tasks;
  });
  expect(tasks.flat().toSorted()).toEqual([...pairs, ...surveys]);
});

it('strikes a new point before it repeats an old one', () => {
  const { learned } = sweepOn(emptyMemory, 3 * round);
  const server = { ...events, start: [...events['start']!, 'remove /lock'] };
  const { tasks } = sweepOn(learned, round + 2, { server });
  const after = tasks.slice(tasks.indexOf('survey start') + 1);
  expect(after.slice(0, 2)).toEqual(['kill start remove /lock', 'hold start remove /lock']);
  expect(new Set(tasks).size).toBe(tasks.length);
});

it('avoids a fatal strike until its failure is fixed', () => {
  const fatal = 'kill lag/600 rename /db';
  const { tasks, learned } = sweepOn(emptyMemory, 4 * round, {
    outcomeOf: (name) => (name === fatal ? 'fatal' : 'passed'),
  });
  expect(tasks.filter((task) => task === fatal)).toHaveLength(1);
  expect(progressOf(learned).fatal).toEqual(['cause=lag/600:strike=kill:before=rename /db']);
  expect(sweepOn(withoutFixed(learned, ['another']), round).tasks).not.toContain(fatal);
  expect(sweepOn(withoutFixed(learned, ['crash']), 1).tasks).toEqual([fatal]);
});

it('avoids a cause that fails without a strike, until that is fixed', () => {
  const earlier = { ...emptyMemory, surveys: [{ cause: 'lag/600', round: 1, signature: 'crash' }] };
  const { tasks, learned } = sweepOn(earlier, 2 * round);
  const memory = mergeMemories(earlier, learned);
  expect(tasks.join()).not.toContain('lag/600');
  expect(progressOf(memory)).toMatchObject({ fatal: ['cause=lag/600'], idleCauses: ['lag/150'] });
  expect(sweepOn(withoutFixed(memory, ['crash']), 1).tasks).toEqual(['survey lag/600']);
});

it('takes a cause back that has failed only by chance', () => {
  const earlier = { ...emptyMemory, surveys: [{ cause: 'lag/600', round: 1, signature: 'crash' }] };
  const { tasks, learned } = sweepOn(earlier, round, { retried: 'lag/600' });
  expect(tasks).toEqual(expect.arrayContaining(['survey lag/600', 'kill lag/600 rename /db']));
  const memory = mergeMemories(earlier, learned);
  expect(progressOf(memory).fatal).toEqual([]);
  expect(sweepOn(memory, round).tasks).toContain('kill lag/600 rename /db');
});

it('divides the pairs among shards that cannot talk', () => {
  const shards = [1, 2].map((number) =>
    sweepOn(emptyMemory, 2 * round, { seed: number, share: { number, count: 2, salt: 7 } }),
  );
  const struck = shards.flatMap(({ tasks }) => [...new Set(tasks.filter((task) => pairs.includes(task)))]);
  expect(struck.toSorted()).toEqual(pairs);
});

it('merges memories alike in any order, and however often', () => {
  const outcomes = ['missed', 'unchecked', 'passed', 'fatal'] as const;
  const random = seededRandom(1);
  const parts = seeds.map((seed) => sweepOn(emptyMemory, 9, { seed, outcomeOf: () => random.pick(outcomes) }).learned);
  const view = (memories: typeof parts) => {
    const { points, surveys: surveyed } = mergeMemories(...memories);
    const attempts = points.flatMap(({ attempts: own, ...point }) => own.map((attempt) => ({ ...point, ...attempt })));
    return [...attempts, ...surveyed].map((each) => JSON.stringify(each)).sort();
  };
  expect(view(random.shuffle([...parts, ...parts]))).toEqual(view(parts));
});

it('keeps the causes of two runs that had different ones', () => {
  const [a, b] = [['start'], ['election']].map((causes) => ({ ...emptyMemory, causes }));
  expect([mergeMemories(a!, b!).causes, mergeMemories(b!, a!).causes]).toEqual(Array(2).fill(['election', 'start']));
});

it('counts only checked strikes, and says which cause never happened', () => {
  const outcomes = {
    'hold lag/600 create /snap': 'missed',
    'hold lag/600 rename /db': 'missed',
    'hold start log started': 'unchecked',
  } as const;
  const outcomeOf = (name: string) => outcomes[name as keyof typeof outcomes] ?? 'passed';
  const progress = progressOf(sweepOn(emptyMemory, round, { outcomeOf }).learned);
  expect(describeProgress(progress)).toBe('5 of 6 points struck (6 of 9 strikes)');
  expect(progress.remaining).toContain('cause=start:strike=hold:before=log started');
  expect(progress.idleCauses).toEqual(['lag/150']);
  expect(describeUnswept(progress)).toHaveLength(2);
});
