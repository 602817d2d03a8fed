// Decides what a sweep does next. A *round* surveys each cause once and tries each pair once, and
// what has waited for the most rounds goes first. So new points come before all others.
//
// Within a round, the pairs of one cause and one strike form a *lane*, and lanes are drawn alike.
// So the few file operations of a snapshot do not wait for the hundred lines that a start prints.

import { type Random, seededRandom } from '../../base/random.ts';
import { type Cause, routineCause, traitsOfCause } from './causes.ts';
import { fatalCauses, isElusive, keyOfPlace, type SweepMemory } from './memory.ts';
import { type Pair, pairsOf } from './pairs.ts';
import { isFileEvent, verbOf } from './points.ts';
import type { StrikeName } from './strikes.ts';

/** The pairs that one of several shards takes. `salt` is the same for all, and varies by night. */
export interface Share {
  readonly number: number;
  readonly count: number;
  readonly salt: number;
}

/** Without `pair`, the cause is surveyed. */
export interface Task {
  readonly cause: Cause;
  readonly pair?: Pair;
  readonly round: number;
}

interface Choice {
  readonly causes: readonly Cause[];
  /** Whether a strike may come now. */
  readonly isAllowed: (strike: StrikeName) => boolean;
  /** Whether it should come now, if it is due in this round. */
  readonly isPreferred: (strike: StrikeName) => boolean;
  /** A fatal cause that gets another chance. */
  readonly retried?: string | undefined;
  readonly share: Share | undefined;
  readonly random: Random;
}

/** A survey stands for all lanes that it will open. */
const surveyWeight = 3;

/** Returns undefined if there is nothing but the routine to survey. */
export function nextTask(memory: SweepMemory, choice: Choice): Task | undefined {
  const { isAllowed, random } = choice;
  const fatal = fatalCauses(memory).filter((name) => name !== choice.retried);
  const harmless = choice.causes.filter(({ name }) => name !== routineCause && !fatal.includes(name));
  const causes = harmless.length > 0 ? harmless : choice.causes.filter(({ name }) => name !== routineCause);
  const pairs = pairsOf(memory);
  // The failure of a fatal cause may have ended its only survey.
  const isBlank = (name: string) => name === choice.retried && !memory.points.some(({ cause }) => cause === name);
  const surveyRound = ({ name }: Cause) =>
    isBlank(name) ? 0 : (memory.surveys.find(({ cause }) => cause === name)?.round ?? 0);
  const latest = Math.max(1, ...causes.map(surveyRound), ...pairs.map(({ attempt }) => attempt?.round ?? 0));

  const surveys = causes.map((cause) => ({ cause, round: surveyRound(cause) }));
  const attempts = causes.flatMap((cause) =>
    pairs
      .filter(
        ({ point, strike, attempt }) => point.cause === cause.name && isAllowed(strike) && attempt?.outcome !== 'fatal',
      )
      .map((pair) => ({ cause, pair, round: pair.attempt?.round ?? 0 })),
  );
  const ranked = Map.groupBy<number, Task>([...surveys, ...attempts], (task) => rankOf(task, choice));
  const due = ranked.get(Math.min(...ranked.keys())) ?? [];
  const lanes = [...Map.groupBy(due, ({ cause, pair }) => `${cause.name} ${pair?.strike}`).values()];
  const lane = drawWeighted(lanes, ([task]) => (task!.pair ? 1 : surveyWeight) / task!.cause.cost, random);
  const task = lane && random.pick(lane);
  if (task === undefined) {
    return undefined;
  }

  // Until the simpler causes are surveyed, their points would be taken for this one's.
  const { contains } = traitsOfCause(task.cause.name);
  const simpler = causes.find((cause) => contains.includes(cause.name) && surveyRound(cause) === 0);
  return simpler ? { cause: simpler, round: latest } : { ...task, round: Math.max(latest, task.round + 1) };
}

/** The task with the lowest rank goes first. Each fraction outweighs all that follow it. */
function rankOf({ pair, round }: Task, { isPreferred, share }: Choice): number {
  if (pair === undefined) {
    return round;
  }
  const { point, strike } = pair;
  const isDoubtful = isElusive(point) || point.attempts.some(({ outcome }) => outcome === 'fatal');
  const penalties = [!isPreferred(strike), isDoubtful, !isPromising(pair)];
  const foreign = share !== undefined && !isInShare(pair, share) ? Number.MAX_SAFE_INTEGER / 16 : 0;
  return foreign + round + penalties.reduce((sum, applies, index) => sum + Number(applies) / (2 << index), 0);
}

/** Most known bugs at a point need a fault at a file operation, or the death of a sender. */
function isPromising({ point: { on, event }, strike }: Pair): boolean {
  const isAtFile = isFileEvent(event) && ['kill', 'power', 'full'].includes(strike);
  return isAtFile || (verbOf(event) === 'send' && on === 'others' && strike === 'kill');
}

function isInShare({ point, strike }: Pair, { number, count, salt }: Share): boolean {
  return (
    seededRandom(salt)
      .fork(`${strike} ${keyOfPlace(point)}`)
      .integer(1, count) === number
  );
}

export function drawWeighted<Item>(items: readonly Item[], weightOf: (item: Item) => number, random: Random) {
  let position = random.fraction() * items.reduce((sum, item) => sum + weightOf(item), 0);
  return items.find((item) => {
    position -= weightOf(item);
    return position < 0;
  });
}
