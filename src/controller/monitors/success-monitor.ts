import { minFailedAttempts, neededSuccesses } from '../../checker/health/min-successes.ts';
import type { NewOperation } from '../../history/operation.ts';
import { isServed, type TraitTable } from '../../history/operation-traits.ts';
import type { RunSpec } from '../spec/run-spec.ts';

/** Tells during a run whether enough operations have succeeded for a verdict. */
export class SuccessMonitor {
  /** Whether any counted operation has completed with `ok`. */
  hasAny = false;
  #attempted = 0;
  /**
   * The number of operations that succeeded, or that a working system declined, such as a
   * compare-and-set that found another value. Both count as successes for the verdict.
   */
  #answered = 0;
  readonly #attemptsByFunction = new Map<string, number>();
  readonly #answeredFunctions = new Set<string>();
  readonly #traits: TraitTable;

  constructor(traits: TraitTable) {
    this.#traits = traits;
  }

  observe(operation: NewOperation): void {
    // A local operation, such as moving a consumer's cursor, depends on only one node or client, so
    // its success does not show that the cluster works.
    if (operation.process === 'nemesis' || this.#traits.isLocal(operation)) {
      return;
    }
    if (operation.type === 'invoke') {
      this.#attempted++;
      this.#attemptsByFunction.set(operation.f, (this.#attemptsByFunction.get(operation.f) ?? 0) + 1);
    } else if (isServed(this.#traits.outcomeOf(operation))) {
      this.#answered++;
      this.#answeredFunctions.add(operation.f);
      this.hasAny ||= operation.type === 'ok';
    }
  }

  hasEnough({ timeLimitMs, rate }: RunSpec): boolean {
    const load = { seconds: timeLimitMs / 1000, rate, isMachineTooBusy: false };
    // Each kind of operation (`f`) that was attempted often must have been answered at least once.
    const hasUnansweredFunction = [...this.#attemptsByFunction].some(
      ([f, attempts]) => attempts >= minFailedAttempts && !this.#answeredFunctions.has(f),
    );
    return !hasUnansweredFunction && this.#answered >= neededSuccesses(this.#attempted, load);
  }
}
