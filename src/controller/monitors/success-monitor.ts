import { minFailedAttempts, neededSuccesses } from '../../checker/health/min-successes.ts';
import type { NewOperation } from '../../history/operation.ts';
import { isServed, type TraitTable } from '../../history/operation-traits.ts';
import type { RunSpec } from '../spec/run-spec.ts';

/** Tells during a run whether enough operations have succeeded for a verdict. */
export class SuccessMonitor {
  hasAny = false;
  #attempted = 0;
  #answered = 0;
  readonly #attemptsByFunction = new Map<string, number>();
  readonly #answeredFunctions = new Set<string>();
  readonly #traits: TraitTable;

  constructor(traits: TraitTable) {
    this.#traits = traits;
  }

  observe(operation: NewOperation): void {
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
    const lacksFunction = [...this.#attemptsByFunction].some(
      ([f, attempts]) => attempts >= minFailedAttempts && !this.#answeredFunctions.has(f),
    );
    return !lacksFunction && this.#answered >= neededSuccesses(this.#attempted, load);
  }
}
