/** Resource limits for a search. If any is reached, the verdict is `unknown`. */
export interface Budget {
  /**
   * Whether the time limit has been reached. A search calls this each time it applies an operation to the model, so that even a slow model cannot
   * overrun the limit.
   */
  deadlineReached(): boolean;
  /** The time limit in milliseconds, used only in messages. `deadlineReached` enforces it. */
  readonly timeMs?: number;
  readonly memoryBytes: number;
  /**
   * The memory limit for JavaScript objects, in bytes. Defaults to `memoryBytes`. It is a separate setting because the JavaScript heap has its own
   * limit.
   */
  readonly heapBytes?: number;
  /**
   * Whether the search has used up its work allowance and must give up. Unlike a time limit, this gives the same result on slow and fast machines.
   * Called every few hundred search steps.
   */
  workDone?(): boolean;
}

export const unlimited: Budget = { deadlineReached: () => false, memoryBytes: Number.POSITIVE_INFINITY };

export type Exhausted = 'time' | 'memory';

/** Thrown inside a search when a limit is reached. The search catches it and reports how far it got. */
export class BudgetExceeded extends Error {
  override readonly name = 'BudgetExceeded';
  readonly reason: Exhausted;

  constructor(reason: Exhausted) {
    super(`the ${reason} is used up`);
    this.reason = reason;
  }
}

/** Describes the limit that was reached, such as `the time was up (limit: 1 s)`. */
export function exhaustedInWords(reason: Exhausted, { timeMs, memoryBytes }: Budget): string {
  if (reason === 'memory') return `the memory was used up (limit: ${Math.round(memoryBytes / 1e6)} MB)`;
  return timeMs === undefined ? 'the time was up' : `the time was up (limit: ${timeMs / 1000} s)`;
}

/** Returns the result of `run`, or of `gaveUp` if a limit is reached first. */
export function withinBudget<T>(run: () => T, gaveUp: (reason: Exhausted) => T): T {
  try {
    return run();
  } catch (thrown) {
    if (thrown instanceof BudgetExceeded) return gaveUp(thrown.reason);
    throw thrown;
  }
}

/** Wraps a function so that it throws BudgetExceeded once the time is up. */
export function untilDeadline<Given extends readonly unknown[], Result>(
  budget: Pick<Budget, 'deadlineReached'>,
  call: (...given: Given) => Result,
): (...given: Given) => Result {
  return (...given) => {
    if (budget.deadlineReached()) throw new BudgetExceeded('time');
    return call(...given);
  };
}

/** Adds a work limit to `budget`: a search gives up after polling the budget `looks` times. Searches poll their budget every few hundred steps. */
export function withLooks(budget: Budget, looks: number): Budget {
  let left = looks;
  return { ...budget, workDone: () => --left < 0 || budget.workDone?.() === true };
}

/** Whether a search has reached its time or work limit and must give up. Called every few hundred steps. */
export function isWorkDone(budget: Budget): boolean {
  return budget.workDone?.() === true || budget.deadlineReached();
}
