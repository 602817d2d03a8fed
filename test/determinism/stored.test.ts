// @module-tag integration

import { join } from 'node:path';
import { expect, it } from 'vitest';
import { simulateRun } from '../../src/controller/simulation.ts';
import { readOriginal } from '../../src/controller/store/replay.ts';
import { clientPairs } from '../../src/history/operation.ts';
import { runChaos } from '../../src/index.ts';
import { withDirectory } from '../cli/command-line.ts';

it('a stored run has the history of one in memory, also if it ends with open operations', () =>
  withDirectory(async (runsDir) => {
    // The last probes of this workload acquire locks, and the run does not wait for their release.
    const options = { backend: 'sim', workload: 'lock', nemesis: 'kill', timeLimit: 3, seed: 3, runsDir } as const;
    await runChaos(options);
    const { test, historySha256 } = readOriginal(join(runsDir, 'latest'));

    const inMemory = await simulateRun(test.options);
    expect(clientPairs(inMemory.operations).some(({ completion }) => completion === null)).toBe(true);
    expect(inMemory.historySha256).toBe(historySha256);
  }));
