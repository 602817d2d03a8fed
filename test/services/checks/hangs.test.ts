import { expect, it } from 'vitest';
import type { Operation } from '../../../src/history/operation.ts';
import { checkHangs } from '../../../src/services/checks/hangs.ts';

type Step = Omit<Operation, 'index'>;

const expectedErrors = [/export: timed out/];

/** An operation on n1 that times out after a second. */
const timeout = (f: string, startS: number): Step[] => [
  { process: startS, node: 'n1', f, type: 'invoke', time: startS * 1e9 },
  { process: startS, node: 'n1', f, type: 'info', time: (startS + 1) * 1e9, error: { code: 'timeout', message: '' } },
];

/** Checks a run in which n1 never responds to a request that arrived at 5.5 s. */
function check(...timeouts: Step[][]) {
  const value = { waitedMs: 60_000, hangs: [{ node: 'n1', request: 'GET /', ageNs: 94.5e9 }] };
  const end: Step = { process: 'nemesis', type: 'info', f: 'hangs', time: 100e9, value };
  const history = [...timeouts.flat(), end].map((operation, index) => ({ ...operation, index }));
  const { results, warnings } = checkHangs(history, expectedErrors);
  return { isReported: results['hangs']?.valid === false, warnings };
}

it('reports a hang that began before any expected timeout', () => {
  expect(check(timeout('read', 5), timeout('export', 8))).toEqual({ isReported: true, warnings: [] });
});

it('accepts a hang during an operation whose timeout is expected', () => {
  expect(check(timeout('read', 1), timeout('export', 5))).toEqual({ isReported: false, warnings: [] });
});

it('warns if an earlier expected timeout excuses a hang during another operation', () => {
  expect(check(timeout('export', 1), timeout('read', 5))).toEqual({
    isReported: false,
    warnings: [expect.stringContaining('read may hang')],
  });
});
