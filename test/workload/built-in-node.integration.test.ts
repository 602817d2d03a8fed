import { expect, it } from 'vitest';
import { raft } from '../../src/node/raft.ts';
import { supportedWorkloads } from '../../src/workload/workloads.ts';
import { scaled } from '../support/scale.ts';
import { runAndCheck } from './built-in-node.fixtures.ts';

const seeds = Array.from({ length: scaled(1, 5) }, (_, index) => index + 1);

it.each(supportedWorkloads(raft))('the built-in node passes the workload $name', async ({ name }) => {
  for (const seed of seeds) {
    const { valid, anomalies, summary } = await runAndCheck({ workload: name }, seed);
    expect(anomalies, `seed ${seed}: ${summary}`).toEqual([]);
    expect(valid, `seed ${seed}: ${summary}`).toBe(true);
  }
});
