import { Interrupt } from '../../src/base/interrupt.ts';
import type { RunSpec } from '../../src/controller/spec/run-spec.ts';
import { executeStoredRun, type StoredRun } from '../../src/controller/store/stored-run.ts';

/** Runs a simulation and writes its run folder, like `raft-chaos run`. */
export function simulate(options: RunSpec, runsDirectory: string): Promise<StoredRun> {
  const noop = () => undefined;
  const common = { command: '', runsDirectory, interrupt: new Interrupt(), log: noop, onProgress: noop };
  return executeStoredRun({ options, ...common });
}
