import { expect, it } from 'vitest';
import { checkHangs } from '../../../../src/controller/services/checks/hangs.ts';
import type { Operation } from '../../../../src/history/operation.ts';

type Step = Omit<Operation, 'index'>;

const expectedErrors = [/export: timed out/];

/** An operation on n1 that times out after a second. */
const timeout = (f: string, startS: number): Step[] => [
  { process: startS, node: 'n1', f, type: 'invoke', time: startS * 1e9 },
  { process: startS, node: 'n1', f, type: 'info', time: (startS + 1) * 1e9, error: { code: 'timeout', message: '' } },
];

/** A pause of n1 from the start until 5 s. */
const pause = (
  [
    ['start-pause', 0],
    ['stop-pause', 5e9],
  ] as const
).flatMap(([f, time]) =>
  (['invoke', 'info'] as const).map(
    (type): Step => ({ process: 'nemesis', type, f, time, value: { fault: 'pause-1' } }),
  ),
);

/** Checks a run in which n1 never responds to the requests that arrived at these seconds. */
function check(arrivalsS: readonly number[], ...steps: Step[][]) {
  const hangs = arrivalsS.map((atS) => ({ node: 'n1', request: 'GET /', ageNs: (100 - atS) * 1e9 }));
  const end: Step = { process: 'nemesis', type: 'info', f: 'hangs', time: 100e9, value: { waitedMs: 60_000, hangs } };
  const history = [...steps.flat(), end]
    .sort((a, b) => a.time! - b.time!)
    .map((operation, index) => ({ ...operation, index }));
  const { results } = checkHangs(history, expectedErrors);
  return { reported: results['hangs']?.anomalies.length ?? 0, valid: results['hangs']?.valid ?? true };
}

it('reports a hang that began before any expected timeout', () => {
  expect(check([5.5], timeout('read', 5), timeout('export', 8))).toEqual({ reported: 1, valid: false });
});

it('accepts a hang during an operation whose timeout is expected', () => {
  expect(check([5.5], timeout('read', 1), timeout('export', 5))).toEqual({ reported: 0, valid: true });
});

it('reports a hang during another operation if no fault can have delayed the expected one', () => {
  expect(check([5.5], timeout('export', 1), timeout('read', 5))).toEqual({ reported: 1, valid: false });
});

it('gives no verdict if a delayed request may belong to either operation', () => {
  expect(check([5.5], pause, timeout('export', 1), timeout('read', 5))).toEqual({
    reported: 0,
    valid: 'unknown',
  });
});

it('lets one expected timeout excuse only one hang', () => {
  expect(check([5, 5, 5], pause, timeout('export', 1), timeout('write', 2), timeout('write', 3)).reported).toBe(2);
});

it('does not count the requests of an expected operation that is seen to send several', () => {
  expect(check([1.5, 1.5, 5.5, 5.5], timeout('export', 1), timeout('export', 5), timeout('read', 5.2)).reported).toBe(
    0,
  );
});
