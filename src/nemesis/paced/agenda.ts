// The order of a paced run. Nemeses take turns, and each goes through its hard cases and then
// through its plain faults, again and again. The seed shuffles both orders.

import type { Random } from '../../base/random.ts';
import type { ReportedStatus } from '../../cluster/status.ts';
import { ShuffledCycle } from '../options.ts';
import type { ScheduledNemesis } from '../ports.ts';
import { electionCases } from './election-cases.ts';
import type { HardCase } from './hard-case.ts';
import { logCases } from './log-cases.ts';

export const hardCases: readonly HardCase[] = [...electionCases, ...logCases];

export type PacedNemesis = ScheduledNemesis<'paced'>;

/** Enough for every shape of partition, and for every target. */
const plainFaultsPerPass = 6;
/** A nemesis gets one more turn in each rotation for so many hard cases. */
const casesPerTurn = 3;
/** Each action needs a turn without a fault before it can be interrupted. */
const actionTurns = 4;

export class Agenda {
  readonly #nemeses: readonly PacedNemesis[];
  readonly #random: Random;
  readonly #turns: ShuffledCycle<PacedNemesis>;
  /** The rest of each nemesis's pass. Null stands for a plain fault. */
  readonly #passes = new Map<PacedNemesis, (HardCase | null)[]>();

  constructor(nemeses: readonly PacedNemesis[], random: Random) {
    this.#nemeses = nemeses;
    this.#random = random;
    const turns = nemeses.flatMap((paced) => Array.from({ length: turnCountOf(paced) }, () => paced));
    this.#turns = new ShuffledCycle(turns, random);
  }

  /** Returns the nemeses that are still owed a fault, in the order in which they were given. */
  get waiting(): readonly PacedNemesis[] {
    return this.#nemeses.filter(({ roundCount, schedule }) => roundCount === 0 && !schedule.playsOnlyCases);
  }

  nextNemesis(): PacedNemesis {
    return this.#turns.next();
  }

  /** Counts a turn, and returns its one-based number. */
  beginRound(paced: PacedNemesis): number {
    return ++paced.roundCount;
  }

  /** Returns null if a plain fault is next. `status` shows which fields the system reports. */
  nextCase(paced: PacedNemesis, status: ReportedStatus): HardCase | null {
    const pass = this.#passes.get(paced) ?? [];
    this.#passes.set(paced, pass);
    if (pass.length === 0) {
      // A case that was asked for by name is never left out, so the results say if it is missed.
      const { playsOnlyCases } = paced.schedule;
      const playable = casesOf(paced).filter(({ needs }) => playsOnlyCases || !needs || status[needs] !== undefined);
      const plainFaults = Array.from({ length: playsOnlyCases ? 0 : plainFaultsPerPass }, () => null);
      pass.push(...this.#random.shuffle(playable), ...plainFaults);
    }
    return pass.shift() ?? null;
  }
}

function turnCountOf(paced: PacedNemesis): number {
  return paced.nemesis.name === 'action' ? actionTurns : 1 + Math.floor(casesOf(paced).length / casesPerTurn);
}

function casesOf({ schedule }: PacedNemesis): readonly HardCase[] {
  return hardCases.filter(({ name }) => schedule.cases.includes(name));
}
