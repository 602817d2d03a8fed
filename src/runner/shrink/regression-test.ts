import type { RunSpec } from '../../controller/spec/run-spec.ts';
import { replayOptionsOf } from '../../controller/store/run-folder.ts';

/** A failure that is still there escapes all replays with at most this probability. */
const missProbability = 0.05;

/** How often a run in containers had its failure when it was repeated. */
export interface FailureRate {
  readonly failed: number;
  readonly times: number;
}

export interface RegressionTest {
  /** The path at which the test expects a copy of the shrunk run's report, with its episodes. */
  readonly path: string;
  readonly source: string;
}

/** Returns a test for `node --test` that passes once the bug is fixed. `spec` must be redacted. */
export function regressionTestOf(spec: RunSpec, signature: string, { failed, times }: FailureRate): RegressionTest {
  // Laplace's estimate is neither 0 nor 1, however few runs there were.
  const replays = Math.ceil(Math.log(missProbability) / Math.log(1 - (failed + 1) / (times + 2)));
  const words = `${spec.system.name} ${signature}`.toLowerCase().match(/[a-z\d]+/g) ?? [];
  const path = `test/failures/${words.slice(0, 8).join('-')}.html`;
  const options = Object.entries({ ...replayOptionsOf(spec), times: replays });
  const source = `import assert from 'node:assert/strict';
import { test } from 'node:test';
import { replay } from 'raft-chaos';

test(${JSON.stringify(`no ${signature}`)}, async () => {
  const options = { ${options.map(([name, value]) => `${name}: ${JSON.stringify(value)}`).join(', ')} };
  const { status, summary } = await replay(${JSON.stringify(path)}, options);
  assert.equal(status, 0, summary);
});`;
  return { path, source };
}
