// @module-tag integration

import { expect, it } from 'vitest';
import { Interrupt } from '../../../src/base/interrupt.ts';
import { runNightly } from '../../../src/runner/nightly/run-nightly.ts';
import { withDirectory } from '../../cli/command-line.ts';

it('executes all runs within a budget that is longer than setTimeout can wait', () =>
  withDirectory(async (nightlyDir) => {
    const run = { backend: 'sim', nodes: 1, workload: 'set', nemesis: 'none', timeLimit: 1, rate: 20 } as const;
    const context = { interrupt: new Interrupt(), emit: () => undefined };
    const { summary } = await runNightly({ ...run, seed: 1, seeds: 6, budget: '720h', nightlyDir }, context);
    expect(summary.tests).toMatchObject([{ counts: { valid: 6 } }]);
  }));
