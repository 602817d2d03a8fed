// The order of a paced run. Nemeses take turns, and each goes through its hard cases and then
// through its plain faults, again and again. The seed shuffles both orders.

import type { Random } from '../../base/random.ts';
import type { ReportedStatus } from '../../cluster/status.ts';
import type { Nemesis } from '../nemesis.ts';
import { ShuffledCycle } from '../options.ts';
import { electionCases } from './election-cases.ts';
import type { HardCase } from './hard-case.ts';
import { logCases } from './log-cases.ts';

export const hardCases: readonly HardCase[] = [...electionCases, ...logCases];

export interface PacedNemesis {
  /** Unique within the run. */
  readonly name: string;
  readonly nemesis: Nemesis;
  /** Options such as `target=one` are binding, and hard cases would not keep to them. */
  readonly hasOptions: boolean;
}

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
  readonly #rounds = new Map<PacedNemesis, number>();
  /** The rest of each nemesis's pass. Null stands for a plain fault. */
  readonly #passes = new Map<PacedNemesis, (HardCase | null)[]>();

  constructor(nemeses: readonly PacedNemesis[], random: Random) {
    this.#nemeses = nemeses;
    this.#random = random;
    const turns = nemeses.flatMap((paced) => Array.from({ length: turnCountOf(paced) }, () => paced));
    this.#turns = new ShuffledCycle(turns, random);
  }

  /** The nemeses that have had no turn yet, in the order in which they were given. */
  get waiting(): readonly PacedNemesis[] {
    return this.#nemeses.filter((paced) => !this.#rounds.has(paced));
  }

  nextNemesis(): PacedNemesis {
    return this.#turns.next();
  }

  /** Counts a turn, and returns its one-based number. */
  beginRound(paced: PacedNemesis): number {
    const round = (this.#rounds.get(paced) ?? 0) + 1;
    this.#rounds.set(paced, round);
    return round;
  }

  /** Returns null if a plain fault is next. `status` shows which fields the system reports. */
  nextCase(paced: PacedNemesis, status: ReportedStatus): HardCase | null {
    const pass = this.#passes.get(paced) ?? [];
    this.#passes.set(paced, pass);
    if (pass.length === 0) {
      const playable = casesOf(paced).filter(({ needs }) => needs === undefined || status[needs] !== undefined);
      pass.push(...this.#random.shuffle(playable), ...Array.from({ length: plainFaultsPerPass }, () => null));
    }
    return pass.shift() ?? null;
  }
}

function turnCountOf(paced: PacedNemesis): number {
  return paced.nemesis.name === 'action' ? actionTurns : 1 + Math.floor(casesOf(paced).length / casesPerTurn);
}

function casesOf({ nemesis, hasOptions }: PacedNemesis): readonly HardCase[] {
  return hasOptions ? [] : hardCases.filter(({ nemeses }) => nemeses.some((name) => name === nemesis.name));
}
