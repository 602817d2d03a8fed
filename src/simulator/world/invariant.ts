import { AssertionError } from '../../base/assert.ts';

/**
 * A bug in the simulator. It aborts the whole simulation, whereas an ordinary error kills only the
 * simulated process that threw it.
 */
export class SimulatorError extends AssertionError {}

/**
 * Like `assert`, but for conditions that no simulated program can break. Throws a SimulatorError,
 * which ends the simulation.
 */
export function invariant(condition: unknown, message: string | (() => string)): asserts condition {
  if (!condition) {
    throw new SimulatorError(typeof message === 'string' ? message : message());
  }
}
