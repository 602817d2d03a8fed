import type { Operation } from '../history/operation.ts';

/** Keeps a value for each client process between an invocation and its completion. */
export class PendingInvocations<Value> {
  readonly #byProcess = new Map<Operation['process'], Value | undefined>();

  begin({ process }: Operation, value: Value): void {
    this.#byProcess.set(process, value);
  }

  /** The values of the calls that have not completed. */
  values(): Value[] {
    return [...this.#byProcess.values()].filter((value) => value !== undefined);
  }

  /** Returns and forgets the value of the call that this operation completes, if any. */
  complete({ process, type }: Operation): Value | undefined {
    const value = this.#byProcess.get(process);
    // Deleting entries makes a Map reallocate its table. So delete an entry only after an `info`
    // completion, when the process never makes another call.
    if (type === 'info') {
      this.#byProcess.delete(process);
    } else {
      this.#byProcess.set(process, undefined);
    }
    return value;
  }
}
