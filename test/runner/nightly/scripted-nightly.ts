// Whole nightly runs, with their real planning and files, whose runs have made-up outcomes.

import { dirname } from 'node:path';
import { ChaosError } from '../../../src/base/errors.ts';
import { Interrupt } from '../../../src/base/interrupt.ts';
import type { RunRecord } from '../../../src/runner/many/record.ts';
import type { ManyResult } from '../../../src/runner/many/report/write-report.ts';
import { mergeFolders } from '../../../src/runner/nightly/merge.ts';
import type { NightlyOptions } from '../../../src/runner/nightly/options.ts';
import { runNightly } from '../../../src/runner/nightly/run-nightly.ts';
import { statusOfError } from '../../../src/runner/status.ts';
import { recordOf } from '../many/records.ts';
import { signatureOf } from './report/fixtures.ts';

export const loss = signatureOf('loss in set', { symptom: 'loss', workload: 'set' });

interface Script extends NightlyOptions {
  /** The indexes of the runs that fail, and are then shrunk. Retests do not run. */
  readonly failing?: readonly number[];
  /** The nightly run is interrupted after this many runs. */
  readonly maxRuns?: number;
  /** Called before each run. */
  readonly onRun?: (record: RunRecord) => unknown;
}

const test = { backend: 'sim', workload: 'set', nemesis: 'kill', nodes: 3, scenario: 'standard' } as const;

export async function scriptedNightly(nightlyDir: string, script: Script = {}) {
  const { failing = [], maxRuns = Number.POSITIVE_INFINITY, onRun, ...options } = script;
  const context = { interrupt: new Interrupt(), emit: () => {} };
  const all = { nightlyDir, backend: 'sim', tests: [test], seeds: 4, seed: 1, ...options } as const;
  const result = await runNightly(all, context, {}, async ({ scheduler }, _, log) => {
    const next = () => scheduler.next('sim', (run) => run.test.failure === undefined);
    for (let count = 0, run = next(); run !== null; run = next()) {
      if (count++ === maxRuns) {
        context.interrupt.request();
        return;
      }
      const { index, seed } = run;
      const command = `raft-chaos run --backend sim --workload set --seed ${seed}`;
      const failure = failing.includes(index) && { valid: false, signatures: [loss], folder: `runs/${index}` };
      const record = recordOf(run.test.name, { index, seed, command, seconds: 1, ...failure });
      await onRun?.(record);
      log.add(record);
      if (failure) {
        log.replace(record, { ...record, shrunk: { [loss.id]: `runs/${index}-shrunk` } });
      }
    }
  });
  return { ...result, folder: dirname(result.report) };
}

export function merge(nightlyDir: string, ...folders: readonly string[]): ManyResult {
  return mergeFolders(folders, { nightlyDir });
}

/** The exit status of a command. Only an error for users has one. */
export async function statusOf(command: () => ManyResult | Promise<ManyResult>): Promise<number> {
  try {
    return (await command()).status;
  } catch (error) {
    if (error instanceof ChaosError) {
      return statusOfError(error);
    }
    throw error;
  }
}
