import type { Random } from '../../base/random.ts';
import type { EventTopic, FaultStepKind, RoleStep, StepWait } from '../../history/episode.ts';
import { isAbsence, isFaultStep } from '../player/fault-steps.ts';

/** The steps and events that the episodes of a run may use. */
export interface Vocabulary {
  readonly kinds: readonly FaultStepKind[];
  readonly electionMs: number;
  /** Whether single steps of the protocol are seen, and not only changes of a node's status. */
  readonly seesProtocol: boolean;
  /** Whether a node can be stopped at a file operation or a line of output. */
  readonly hasBreakpoints: boolean;
  /** Whether time is real, so that a whole night plays only some hundred episodes. */
  readonly isRealTime: boolean;
}

export type Kinds = readonly RoleStep['kind'][];
export type Targets = readonly RoleStep['target'][];

export function times<const Item>(count: number, ...items: readonly Item[]): readonly Item[] {
  return Array.from({ length: count }, () => items).flat();
}

export const crashes: Kinds = ['kill', 'kill', 'cut-power', 'cut-power', 'cut-power', 'terminate'];

/** Draws lists of steps. A list is empty if the vocabulary has none of the kinds asked for. */
export class StepDrawer {
  readonly #random: Random;
  readonly #vocabulary: Vocabulary;

  constructor(random: Random, vocabulary: Vocabulary) {
    this.#random = random;
    this.#vocabulary = vocabulary;
  }

  get isRealTime(): boolean {
    return this.#vocabulary.isRealTime;
  }

  has(kind: RoleStep['kind']): boolean {
    return !isFaultStep(kind) || this.#vocabulary.kinds.includes(kind);
  }

  step(kinds: Kinds, targets: Targets, wait?: StepWait): RoleStep[] {
    const available = kinds.filter((kind) => this.has(kind));
    if (available.length === 0) {
      return [];
    }
    const kind = this.pick(available);
    const target = kind === 'action' && wait?.for !== 'event' && this.fraction() < 0.5 ? 'all' : this.pick(targets);
    return [{ ...(wait && { wait }), kind, target, choice: this.fraction(), size: this.fraction() }];
  }

  /** Crashes the focus in the middle of its own work, such as storing a snapshot. */
  crashInside(): RoleStep[] {
    const when = this.pick(['before', 'after'] as const);
    return this.#crashAt({ for: 'io', when, nth: this.#skewed(8), isUnusual: this.fraction() < 0.7 });
  }

  /** A real server logs and writes so much that `crashInside` seldom gets as far as these. */
  crashAtSyncOrRename(): RoleStep[] {
    return this.#crashAt({ for: 'sync' });
  }

  #crashAt(wait: StepWait): RoleStep[] {
    return this.#vocabulary.hasBreakpoints ? this.step(['kill', 'cut-power', 'cut-power'], ['focus'], wait) : [];
  }

  /** Makes crashes, resets and I/O errors end soon, and half of the cuts and pauses. */
  briefly(steps: readonly RoleStep[]): RoleStep[] {
    return steps.map((step) => {
      const { kind } = step;
      if (crashes.includes(kind) || kind === 'reset-connections') {
        return { ...step, forMs: this.#shortMs(0.5) };
      }
      if (kind === 'fail-disk') {
        return { ...step, forMs: Math.ceil(0.3 * this.#vocabulary.electionMs) };
      }
      return isAbsence(kind) && this.fraction() < 0.5 ? { ...step, forMs: this.#shortMs(3) } : step;
    });
  }

  moment(): StepWait {
    return { for: 'time', delayMs: this.#shortMs(1) };
  }

  longTime(): StepWait {
    return { for: 'time', delayMs: Math.ceil((4 + 2 * this.fraction()) * this.#vocabulary.electionMs) };
  }

  /** A status changes less often than the protocol takes a step. Time covers what lies between. */
  event(likelyTopic?: EventTopic): StepWait {
    const topic = likelyTopic !== undefined && this.fraction() < 0.75 ? { topic: likelyTopic } : {};
    return this.#vocabulary.seesProtocol
      ? { for: 'event', ...topic, nth: this.#skewed(4), delayMs: this.pick([0, 0, this.#shortMs(0.1)]) }
      : this.pick([this.moment(), ...times(2, { for: 'event', nth: this.#skewed(2), delayMs: this.#shortMs(0.3) })]);
  }

  election(): StepWait {
    return { for: 'election', delayMs: this.pick([0, 0, this.#shortMs(0.05)]) };
  }

  data(): StepWait {
    return { for: 'data', bytes: 1000 * this.#skewed(12) };
  }

  some(min: number, max: number, draw: () => RoleStep[]): RoleStep[] {
    return Array.from({ length: this.#random.integer(min, max) }, draw).flat();
  }

  maybe(chance: number, draw: () => RoleStep[]): RoleStep[] {
    return this.fraction() < chance ? draw() : [];
  }

  firstOf(preferred: RoleStep[], otherwise: RoleStep[]): RoleStep[] {
    return preferred.length > 0 ? preferred : otherwise;
  }

  pick<Item>(items: readonly Item[]): Item {
    return this.#random.pick(items);
  }

  /** Two digits keep a stored episode readable. */
  fraction(): number {
    return this.#random.integer(0, 99) / 100;
  }

  /** Returns a number from 1 to `max`, and favours the low ones. */
  #skewed(max: number): number {
    return Math.min(this.#random.integer(1, max), this.#random.integer(1, max));
  }

  /**
   * Returns up to this many election timeouts, and in half of the cases under an eighth of that.
   */
  #shortMs(maxElections: number): number {
    const root = this.#random.fraction();
    return Math.ceil(maxElections * this.#vocabulary.electionMs * root * root * root);
  }
}
