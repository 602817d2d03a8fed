// Decides the order of paced faults. The nemeses take turns, and each is either a hard case, or a
// *plain fault*, which is a single fault without a script.
//
// In a *pass*, a nemesis plays its hard cases, and retries the ones that did not reach their
// situation. With `case=`, another pass follows, and otherwise plain faults. The seed shuffles the
// turns and the cases. A run without a time limit lasts until every nemesis has had its first pass.

import { addToList, getOrCreate } from '../../base/multimap.ts';
import type { Random } from '../../base/random.ts';
import { ShuffledCycle } from '../options.ts';
import type { ScheduledNemesis } from '../ports.ts';
import { electionCases } from './election-cases.ts';
import type { CaseResult, HardCase } from './hard-case.ts';
import { logCases } from './log-cases.ts';

export const hardCases: readonly HardCase[] = [...electionCases, ...logCases];

export type PacedNemesis = ScheduledNemesis<'paced'>;

/** How many plain faults each nemesis must inject before a run may end (see `unfinished`). */
const owedPlainFaults = 2;
/** A nemesis gets one turn per cycle, plus one for each group of this many hard cases. */
const casesPerTurn = 3;
/**
 * The `action` nemesis gets extra turns, because it must observe an action once without a fault
 * before it can interrupt that action.
 */
const actionTurns = 4;
/**
 * Limits the attempts at a case in one pass. Two counts are limited separately: attempts in which
 * the situation did not arise (`missed`), and attempts that were inconclusive, because chance
 * decided the outcome (`isRaced`).
 */
const maxAttempts = 3;

/**
 * Dropped cases get another attempt once in this many passes. One attempt cannot prove a case
 * impossible: for example, a system may take snapshots, but rarely.
 */
const passesPerRetrial = 3;

interface Pass {
  readonly index: number;
  /** These cases are still to be played, in this order. */
  readonly queue: { readonly hardCase: HardCase; raced: number; missed: number }[];
  plainFaultCount: number;
}

export class Agenda {
  readonly #nemeses: readonly PacedNemesis[];
  readonly #random: Random;
  readonly #turns: ShuffledCycle<PacedNemesis>;
  readonly #passes = new Map<PacedNemesis, Pass>();
  readonly #played = new Set<HardCase>();
  readonly #reached = new Set<HardCase>();
  /** The cases that each nemesis has found unreachable, and leaves out for now. */
  readonly #dropped = new Map<PacedNemesis, HardCase[]>();

  constructor(nemeses: readonly PacedNemesis[], random: Random) {
    this.#nemeses = nemeses;
    this.#random = random;
    const turns = this.#nemeses.flatMap((paced) => Array.from({ length: turnsPerCycle(paced) }, () => paced));
    this.#turns = new ShuffledCycle(turns, random);
  }

  /** Returns the nemesis of this kind whose faults the cases of other nemeses may use. */
  lender(kind: string): PacedNemesis | undefined {
    return this.#nemeses.find(({ nemesis, schedule }) => nemesis.name === kind && schedule.cases.length > 0);
  }

  /** Returns the nemeses that have yet to inject their first fault, in the user's order. */
  get waiting(): readonly PacedNemesis[] {
    return this.#nemeses.filter(({ turnCount, schedule }) => turnCount === 0 && !schedule.playsOnlyCases);
  }

  /**
   * Returns the nemeses for which a run without a time limit must continue. At first, these are the
   * nemeses that have had no turn, or have cases left in their first pass. After that, if the run
   * has several nemeses, each must also inject a few plain faults.
   */
  get unfinished(): readonly PacedNemesis[] {
    const inFirstPass = this.#nemeses.filter((paced) => this.#passOf(paced).index === 0);
    const urgent = inFirstPass.filter((paced) => paced.turnCount === 0 || this.#passOf(paced).queue.length > 0);
    if (urgent.length > 0 || this.#nemeses.length === 1) {
      return urgent;
    }
    return inFirstPass.filter((paced) => {
      const owed = paced.nemesis.name === 'action' ? actionTurns : owedPlainFaults;
      return !paced.schedule.playsOnlyCases && this.#passOf(paced).plainFaultCount < owed;
    });
  }

  /** Whether episodes may begin. They need a nemesis without options by which a node can leave. */
  get allowsEpisodes(): boolean {
    const isFree = ({ schedule }: PacedNemesis) => schedule.cases.length > 0 && !schedule.playsOnlyCases;
    return this.#nemeses.some(isFree) && this.unfinished.length === 0;
  }

  /** Returns the hard cases that no nemesis has played. */
  get unplayed(): readonly HardCase[] {
    const planned = new Set(this.#nemeses.flatMap((paced) => this.#casesOf(paced)));
    return [...planned].filter((hardCase) => !this.#played.has(hardCase));
  }

  /** Whether a nemesis plays only named cases, and all of them have proved unreachable. */
  isOutOfCases(paced: PacedNemesis): boolean {
    return paced.schedule.playsOnlyCases && this.#casesOf(paced).length === 0;
  }

  /** Returns the next of `candidates` to have a turn. The list must not be empty. */
  nextNemesis(candidates = this.#nemeses): PacedNemesis {
    const next = this.#turns.next();
    return candidates.includes(next) ? next : this.nextNemesis(candidates);
  }

  /**
   * Returns the next hard case, or null if a plain fault is next. The same case is returned until
   * `recordResult` is called.
   */
  nextCase(paced: PacedNemesis): HardCase | null {
    let pass = this.#passOf(paced);
    if (pass.queue.length === 0 && paced.schedule.playsOnlyCases) {
      pass = this.#createPass(paced, pass.index + 1);
      this.#passes.set(paced, pass);
    }
    if (pass.queue.length === 0) {
      pass.plainFaultCount++;
    }
    return pass.queue[0]?.hardCase ?? null;
  }

  /**
   * Removes the current case from the queue, and queues it again if it deserves a retry.
   * `suspectCount` is the number of nodes that may be the leader, which is 1 unless the leader has
   * to be guessed. A missed case gets `maxAttempts` for each of these nodes.
   */
  recordResult(paced: PacedNemesis, { kind, isRaced }: CaseResult, suspectCount: number): void {
    const { queue } = this.#passOf(paced);
    const entry = queue.shift()!;
    const { hardCase } = entry;
    this.#played.add(hardCase);
    if (kind === 'reached') {
      this.#reached.add(hardCase);
    }

    // There is no need to gamble for a situation that the run has already seen.
    const isWorthRace = isRaced && (kind === 'reached' || !this.#reached.has(hardCase));
    if (kind === 'unreachable' && !this.#reached.has(hardCase)) {
      addToList(this.#dropped, paced, hardCase);
    } else if (isWorthRace && ++entry.raced < maxAttempts) {
      queue.push(entry);
    } else if (kind === 'missed' && ++entry.missed < maxAttempts * suspectCount) {
      // A wrong guess leaves the leader in place, so retry at once with the next guess. When all
      // nodes have been tried, move the case to the end of the queue.
      queue.splice(entry.missed % suspectCount === 0 ? queue.length : 0, 0, entry);
    }
  }

  #passOf(paced: PacedNemesis): Pass {
    return getOrCreate(this.#passes, paced, () => this.#createPass(paced, 0));
  }

  #createPass(paced: PacedNemesis, index: number): Pass {
    if (index % passesPerRetrial === 0) {
      this.#dropped.delete(paced);
    }
    const queue = this.#random.shuffle(this.#casesOf(paced)).map((hardCase) => ({ hardCase, raced: 0, missed: 0 }));
    return { index, queue, plainFaultCount: 0 };
  }

  #casesOf(paced: PacedNemesis): readonly HardCase[] {
    const remaining = hardCases.filter((hardCase) => !this.#dropped.get(paced)?.includes(hardCase));
    return remaining.filter(
      ({ name, needs }) => paced.schedule.cases.includes(name) && (needs === undefined || this.lender(needs)),
    );
  }
}

function turnsPerCycle({ nemesis, schedule }: PacedNemesis): number {
  return nemesis.name === 'action' ? actionTurns : 1 + Math.floor(schedule.cases.length / casesPerTurn);
}
