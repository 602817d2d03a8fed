import { expect, it } from 'vitest';
import { runAndCheck } from './built-in-node.fixtures.ts';

// Each planted bug is also tested with its own workload in
// test/controller/in-memory-run.integration.test.ts.
it.each([
  ['rw-register', 'snapshot-reads', /^G|^lost-update$/],
  ['session-guarantees', 'stale-read', /^(read-your-writes|monotonic-reads)$/],
  ['bank', 'lost-update', /^wrong-total$/],
  ['unique-ids', 'lost-update', /^duplicated$/],
  ['lock', 'lost-update', /^nonlinearizable$/],
  ['lock-set', 'lost-update', /^(nonlinearizable|lost-update)$/],
])('the workload %s finds the planted bug %s', async (workload, bug, kind) => {
  // With fewer clients than nodes, clients take turns with the nodes.
  const concurrency = { count: workload === 'session-guarantees' ? 3 : 10 };
  let results = await runAndCheck({ workload, bug, nemeses: ['partition'], concurrency }, 1);
  for (let seed = 2; seed <= 5 && results.valid !== false; seed++) {
    results = await runAndCheck({ workload, bug, nemeses: ['partition'], concurrency }, seed);
  }
  expect(results.valid).toBe(false);
  // A protocol invariant violation may be reported first.
  expect(results.anomalies.map((anomaly) => anomaly.kind)).toContainEqual(expect.stringMatching(kind));
});
