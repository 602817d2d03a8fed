import type { Operation } from './operation.ts';

/**
 * A history as the checks of a run read it. An array is one, and so is a `PackedHistory`, which
 * makes its operations anew whenever they are read. So compare operations by their indices, and
 * collect only those that you need: a long run has millions.
 */
export interface History extends Iterable<Operation> {
  readonly length: number;
  at(position: number): Operation | undefined;
  /** Neither position may be negative. */
  slice(start: number, end?: number): History;
  /** The nemesis's operations, if they are kept apart. Use `nemesisOperations`. */
  readonly nemesis?: readonly Operation[];
}

/** The faults and harness events of a history. */
export function nemesisOperations(history: History): readonly Operation[] {
  return history.nemesis ?? toArray(history).filter(({ process }) => process === 'nemesis');
}

/** Loads the whole history into memory, unless it is there already. */
export function toArray(history: History): readonly Operation[] {
  return Array.isArray(history) ? history : [...history];
}

/** Like an array's `findLast`. */
export function findLastOperation(history: History, test: (operation: Operation) => boolean): Operation | undefined {
  for (let position = history.length - 1; position >= 0; position--) {
    const operation = history.at(position)!;
    if (test(operation)) {
      return operation;
    }
  }
  return undefined;
}
