// Many short faults that overlap. They start on a random timer, or just after a trigger such as a
// candidacy or a snapshot. Bugs hide in state transitions, and a long fault causes no more
// transitions than a short one.
//
// Each run draws its own fault frequency, and the kinds of trigger that start faults. With the same
// settings in every run, some states would never be reached, because a fault would always come
// first. The nemeses form a group for each `Impact`, and each group has its own timer.
//
// A duration whose name does not end in `Ms` is measured in *units*. One unit is the minimum
// election timeout.

import { type Episode, type NemesisStep, type TriggerKind, triggerKinds } from '../../history/episode.ts';
import type { Impact } from '../nemesis.ts';
import { hasTiming } from '../timing.ts';
import { failoverTest } from './in-turn.ts';
import { about, failoverMsOf, groupField, type SourceContext, settleAfter } from './source.ts';

/** Faults range from too short for any timeout to longer than an election. */
const faultDurations = [0.1, 0.7, 2.5, 2.5, 5];
const changeDurations = [0.1, 0.7, 2.5];

/** The mean gaps between faults. The longest leaves time for a retransmission to succeed. */
const meanGaps: Readonly<Record<Impact, readonly number[]>> = {
  outage: [0.7, 1.5, 3, 6],
  'planned-change': [0.5, 1.5],
  degradation: [1],
};

/**
 * An episode ends, because the next fault or write would cure a stuck node before it is noticed.
 */
const episodeLengths = [10, 50] as const;

/**
 * In each window of this length, a kind of trigger starts at most one fault of a group. Otherwise
 * the faults of frequent triggers, such as disk syncs, would block those of rare ones.
 */
const triggerWindow = 3;
/** The longest delay between a trigger and its fault: the time of a few messages and syncs. */
const maxTriggerDelay = 0.15;
/** The chances that a trigger starts a fault. A run draws one for each kind of trigger. */
const triggerChances = [0, 0, 0.2, 0.6, 0.6];
/** These triggers mark the repair of a log. They are rare, so they get higher chances. */
const repairTriggers: readonly TriggerKind[] = ['truncation', 'catch-up', 'install'];
const repairTriggerChances = [0, 0.3, 0.6, 1];

/** The chance of targeting the node that reported the trigger, and failing that, the leader. */
const aimChance = 0.6;
/** The chance that a fault goes ahead although no majority would be left. */
const outageChance = 0.2;

/** The unit if the system states no election timeout, and no failover was measured. */
export const assumedUnitMs = 300;
/** A closed connection can speed up a failover, and a slow one must leave time for the faults. */
const minUnitMs = 50;
const minUnitsPerRun = 10;

/** The nemeses of one impact, by their indexes. */
interface Group {
  readonly indexes: readonly number[];
  readonly meanGap: number;
}

export function* overlap(context: SourceContext): Iterable<Episode> {
  const { cluster, nemeses, electionTimeoutMs } = context;
  // A nemesis whose faults must be short cannot force an election.
  const testers = nemeses.filter(({ stopsNodes, spec }) => stopsNodes && !hasTiming(spec));
  if (electionTimeoutMs === undefined && context.hasSpareReplica) {
    yield* failoverTest(context, testers, 1, false);
  }

  const random = context.random.fork('overlap');
  const failoverMs = failoverMsOf(context);
  const measuredMs = failoverMs && Math.max(minUnitMs, Math.min(failoverMs, context.remainingMs() / minUnitsPerRun));
  const unitMs = electionTimeoutMs?.[0] ?? measuredMs ?? assumedUnitMs;
  const chances = triggerKinds.map((kind) => ({
    kind,
    chance: random.pick(repairTriggers.includes(kind) ? repairTriggerChances : triggerChances),
  }));
  const groups = Object.entries(meanGaps).map(([impact, gaps]) => ({
    indexes: [...nemeses.keys()].filter((index) => nemeses[index]!.impact === impact),
    meanGap: random.pick(gaps),
  }));

  const hasStatus = cluster.groups.view(context.group.name).hasStatus;
  for (let isLast = false; !isLast;) {
    const remaining = context.remainingMs() / unitMs;
    const drawn = random.integer(...episodeLengths);
    isLast = !hasStatus || drawn + episodeLengths[0] > remaining;
    const drawer = { nemeses, random, unitMs, length: isLast ? remaining : drawn };
    const steps = groups
      .filter(({ indexes }) => indexes.length > 0)
      .flatMap((group) => [
        ...timerSteps(drawer, group),
        ...chances.flatMap(({ kind, chance }) => triggerSteps(drawer, group, kind, chance)),
      ])
      .sort((a, b) => a.atMs - b.atMs);
    // Without `status`, one episode lasts for the whole run, so its nemeses take the turns.
    const aimedAt = context.turns.next('overlap', hasStatus ? nemeses.flatMap((each) => each.groupsIn(cluster)) : []);
    yield {
      ...(aimedAt && groupField(about(aimedAt, context))),
      electionMs: Math.ceil(electionTimeoutMs?.[1] ?? 2 * unitMs),
      settlesSilently: true,
      steps: isLast ? [...steps, settleAfter({ for: 'end' })] : steps,
    };
  }
}

interface Drawer extends Pick<SourceContext, 'nemeses' | 'random'> {
  readonly unitMs: number;
  /** The length of the episode. */
  readonly length: number;
}

/** Each nemesis gets a first turn, even if its faults never leave a majority. */
function timerSteps(drawer: Drawer, { indexes, meanGap }: Group) {
  const { random, length } = drawer;
  const unused = [...random.shuffle(indexes)];
  const drawGap = () => Math.min(2 * meanGap * random.fraction(), unused.length > 0 ? length / 4 : length);
  const steps = [];
  for (let at = drawGap(); at < length; at += drawGap()) {
    const first = unused.pop();
    steps.push(
      drawStep(drawer, first ?? random.pick(indexes), at, { isForced: first !== undefined, aims: ['leader'] }),
    );
  }
  return steps;
}

function triggerSteps(drawer: Drawer, { indexes }: Group, kind: TriggerKind, chance: number) {
  const { random, unitMs, length } = drawer;
  const steps = [];
  for (let end = triggerWindow * random.fraction(), at = 0; at < length; at = end, end += triggerWindow) {
    if (random.fraction() < chance) {
      const options = { isForced: repairTriggers.includes(kind), aims: ['trigger', 'leader'] } as const;
      const trigger = {
        kind,
        // A snapshot is reported as each of its parts is sent and received.
        nth: kind === 'catch-up' ? random.pick([1, 1, 2, 3, 5]) : 1,
        timeoutMs: toMs(Math.min(end, length) - at, unitMs),
        // The product favors short delays.
        delayMs: toMs(maxTriggerDelay * random.fraction() * random.fraction() * random.fraction(), unitMs),
      };
      steps.push({ ...drawStep(drawer, random.pick(indexes), at, options), trigger });
    }
  }
  return steps;
}

/** A forced fault goes ahead even if it leaves no majority. */
function drawStep(
  { nemeses, random, unitMs }: Drawer,
  index: number,
  at: number,
  { isForced, aims }: { readonly isForced: boolean; readonly aims: readonly ('trigger' | 'leader')[] },
): NemesisStep & { readonly atMs: number } {
  const { impact, spec, timing } = nemeses[index]!;
  const typical = random.pick(impact === 'planned-change' ? changeDurations : faultDurations);
  const forMs = toMs(typical * (0.5 + random.fraction()), unitMs);
  const step = {
    atMs: toMs(at, unitMs),
    forMs: hasTiming(spec) ? Math.min(forMs, timing.forMs) : forMs,
    kind: 'nemesis',
    nemesis: index,
    aim: { at: aims.find(() => random.fraction() < aimChance) ?? 'any', choice: random.integer(0, 99) / 100 },
  } as const;
  // Two planned changes of one kind would undo each other, and two link faults together would
  // degrade most links.
  if (impact !== 'outage') {
    return step;
  }
  return { ...step, mayOverlap: true, ...(!isForced && random.fraction() >= outageChance && { quorum: 'required' }) };
}

/** Rounds up to microseconds, which keeps a stored episode readable. */
function toMs(units: number, unitMs: number): number {
  return Math.ceil(units * unitMs * 1000) / 1000;
}
