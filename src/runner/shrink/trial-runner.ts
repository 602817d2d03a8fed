// The shrinker does not know where its trials run. This is what it needs of a backend.

import type { SystemDefinition } from '../../system/definition.ts';
import type { SimulationPool } from '../simulation-pool.ts';
import { type Pinned, pinIn } from './pin.ts';
import type { PlannedRun } from './reductions.ts';
import { runTrialIn, type TargetFailure, type Trial } from './trial.ts';

export interface TrialRunner {
  /** How many trials may run at once. */
  readonly size: number;
  /** The fewest nodes that the system works with. */
  readonly minNodes: number;
  /** Rejects if the run cannot be executed. `isHasty` allows timeouts short enough to fail. */
  run(run: PlannedRun, isHasty: boolean): Promise<Trial>;
  /**
   * Present if trials are cheap and repeat exactly, as simulations do. Otherwise only faults and
   * nodes are removed, and a candidate must fail twice.
   */
  readonly exact?: { readonly tuning: SystemDefinition['tuning']; pin(run: PlannedRun): Promise<Pinned> };
}

export function simulatedTrials(pool: SimulationPool, failure: TargetFailure): TrialRunner {
  const { minNodes = 1, tuning } = pool.code.system.definition;
  return {
    size: pool.size,
    minNodes,
    run: (options, skipConfirmation) => runTrialIn(pool, { options, failure, skipConfirmation }),
    exact: { tuning, pin: (options) => pinIn(pool, { options, failure }) },
  };
}
