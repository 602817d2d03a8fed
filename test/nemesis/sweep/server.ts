// Plays a sweep against a table of the events that each cause leads to, without a cluster.

import { seededRandom } from '../../../src/base/random.ts';
import type { Cause } from '../../../src/nemesis/sweep/causes.ts';
import { type Attempt, emptyMemory, mergeMemories, type SweepMemory } from '../../../src/nemesis/sweep/memory.ts';
import { nextTask, type Share } from '../../../src/nemesis/sweep/order.ts';

export const events: Readonly<Record<string, readonly string[]>> = {
  write: ['sync /wal'],
  start: ['sync /wal', 'truncate /wal', 'log started'],
  'catch-up': ['sync /wal', 'log started', 'log caught up'],
  'lag/150': ['truncate /wal', 'log caught up', 'send #1 to port 7 of *'],
  'lag/600': ['log started', 'create /snap', 'rename /db', 'send #1 to port 7 of *'],
};

interface Setting {
  readonly seed?: number;
  readonly share?: Share;
  readonly retried?: string;
  readonly server?: typeof events;
  readonly outcomeOf?: (name: string) => Attempt['outcome'];
}

/** Returns the tasks, as `kill start truncate /wal` or `survey start`, and what they have taught. */
export function sweepOn(earlier: SweepMemory, count: number, setting: Setting = {}) {
  const { seed = 1, share, retried, server = events, outcomeOf = () => 'passed' } = setting;
  const causes = Object.keys(server).map(
    (name): Cause => ({ name, focus: 'follower', preparation: [], work: [], cost: 1 }),
  );
  const surveyOf = (cause: string, round: number): SweepMemory => ({
    ...emptyMemory,
    surveys: [{ cause, round }],
    points: server[cause]!.map((event) => ({ cause, on: 'focus', when: 'before', event, count: 1, attempts: [] })),
  });
  const random = seededRandom(seed);
  const choice = { causes, isAllowed: () => true, isPreferred: () => true, retried, share, random };

  let learned: SweepMemory = { ...surveyOf('write', 1), causes: Object.keys(server), strikes: ['kill', 'hold'] };
  const tasks = Array.from({ length: count }, () => {
    const { cause, pair, round } = nextTask(mergeMemories(earlier, learned), choice)!;
    if (pair === undefined) {
      learned = mergeMemories(learned, surveyOf(cause.name, round));
      return `survey ${cause.name}`;
    }
    const name = `${pair.strike} ${cause.name} ${pair.point.event}`;
    const outcome = outcomeOf(name);
    const attempts = [{ strike: pair.strike, round, outcome, ...(outcome === 'fatal' && { signature: 'crash' }) }];
    learned = mergeMemories(learned, { ...emptyMemory, points: [{ ...pair.point, attempts }] });
    return name;
  });
  return { tasks, learned };
}
