import { Interrupt } from '../../src/base/interrupt.ts';
import type { RunSpec } from '../../src/controller/spec/run-spec.ts';
import { type StoredRun, storedRun } from '../../src/controller/store/stored-run.ts';

/** Runs a simulation and writes its run folder, like `raft-chaos run`. */
export function simulate(options: RunSpec, runsDirectory: string): Promise<StoredRun> {
  const nothing = () => undefined;
  const same = { command: '', runsDirectory, interrupt: new Interrupt(), say: nothing, progress: nothing };
  return storedRun({ options, ...same });
}
