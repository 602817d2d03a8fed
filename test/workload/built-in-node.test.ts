// @module-tag slow

import { expect, it } from 'vitest';
import { simulateRun } from '../../src/controller/simulation.ts';
import { raft } from '../../src/node/raft.ts';
import { supportedWorkloads } from '../../src/workload/workloads.ts';
import { expectNoPrefixStops } from '../support/prefixes.ts';
import { scaled } from '../support/scale.ts';
import { specOf, type TestRequest } from '../support/spec.ts';

/** Runs a workload in a simulation with five nodes, and with faults from the first second. */
async function runAndCheck(request: Partial<TestRequest>, seed: number) {
  const spec = specOf({ backend: 'sim', timeLimitMs: scaled(2000, 6000), ...request }, seed);
  const { results, operations } = await simulateRun(spec);
  if (results.valid === true) {
    expectNoPrefixStops(spec, operations);
  }
  return results;
}

const seeds = Array.from({ length: scaled(1, 5) }, (_, index) => index + 1);

it.each(supportedWorkloads(raft))('the built-in node passes the workload $name', async ({ name }) => {
  for (const seed of seeds) {
    const { valid, anomalies, summary, faults } = await runAndCheck({ workload: name }, seed);
    expect(
      faults.map(({ effective }) => effective),
      `seed ${seed}`,
    ).toContain(true);
    expect(anomalies, `seed ${seed}: ${summary}`).toEqual([]);
    expect(valid, `seed ${seed}: ${summary}`).toBe(true);
  }
});

// Each planted bug is also tested with its own workload in
// test/controller/in-memory-run.test.ts.
it.each([
  ['rw-register', 'snapshot-reads', /^G|^lost-update$/],
  ['session-guarantees', 'stale-read', /^(read-your-writes|monotonic-reads)$/],
  ['bank', 'lost-update', /^wrong-total$/],
  ['unique-ids', 'lost-update', /^duplicated$/],
  ['lock', 'lost-update', /^nonlinearizable$/],
  ['lock-set', 'lost-update', /^(nonlinearizable|lost-update)$/],
])('the workload %s finds the planted bug %s', { tags: 'slow' }, async (workload, bug, kind) => {
  // With fewer clients than nodes, clients take turns with the nodes.
  const concurrency = { count: workload === 'session-guarantees' ? 3 : 10 };
  // A run may violate a protocol invariant before any client sees the bug.
  const kinds: string[] = [];
  for (let seed = 1; seed <= 5 && !kinds.some((found) => kind.test(found)); seed++) {
    const { anomalies } = await runAndCheck({ workload, bug, nemeses: ['partition'], concurrency }, seed);
    kinds.push(...anomalies.map((anomaly) => anomaly.kind));
  }
  expect(kinds).toContainEqual(expect.stringMatching(kind));
});
