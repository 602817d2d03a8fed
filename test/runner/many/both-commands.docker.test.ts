// @module-tag slow

import { join } from 'node:path';
import { expect, it } from 'vitest';
import { withDirectory, writeFiles } from '../../cli/command-line.ts';
import { needsDocker } from '../../support/needs.ts';
import { findingsOfBoth } from './both-commands.ts';

// Timing differs between runs in containers, so every run must have the failure.
const workload = `import { getWorkload } from '${new URL('../../../dist/workload/workloads.js', import.meta.url)}';
const anomalies = [{ kind: 'planted', sentence: 'It always fails.', operations: [] }];
export default { ...getWorkload('unique-ids'), name: 'failing', client: 'unique-ids',
  checkers: { planted: () => ({ valid: false, reason: 'planted', anomalies }) } };`;

it.runIf(needsDocker())('the same seeds give the same groups of failures through --seeds and nightly, in Docker', () =>
  withDirectory(async (directory) => {
    writeFiles(directory, { 'workload.mjs': workload });
    const flags =
      '--backend docker --nodes 1 --scenario standard --nemesis none --time-limit 2 --rate 20 --parallel 2'.split(' ');
    const { nightly, seeds } = await findingsOfBoth(
      [...flags, '--workload', join(directory, 'workload.mjs')],
      2,
      '10m',
    );
    expect(nightly.groups).toMatchObject([{ id: expect.stringContaining('planted'), failedRuns: 2 }]);
    expect(seeds).toEqual(nightly);
  }),
);
