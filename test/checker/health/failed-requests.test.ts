import { expect, it } from 'vitest';
import {
  describeErrors,
  describeUnexplained,
  failedRequests,
  groupErrors,
  requestsOf,
} from '../../../src/checker/health/failed-requests.ts';
import type { Operation } from '../../../src/history/operation.ts';

it('counts all failed searches for a leader as one kind', () => {
  const calls = [
    { code: 'no-leader', message: 'found no leader (n1 is down)' },
    { code: 'no-leader', message: 'found no leader (n1 knows none)' },
  ].flatMap((error, index): Operation[] => [
    { index: 2 * index, process: 0, type: 'invoke', f: 'read-end', value: null },
    { index: 2 * index + 1, process: 0, type: 'fail', f: 'read-end', value: null, error },
  ]);
  const failures = failedRequests(requestsOf(calls), undefined, String);
  expect(describeErrors(groupErrors(failures, -1))).toEqual(['2 × found no leader']);
});

it('shows a real example of similar errors, and counts those of the final restart', () => {
  const history = [0, 1, 2].flatMap((index): Operation[] => {
    const error = { code: 'connection-refused', message: `POST /v3/kv: connect ECONNREFUSED 10.0.0.${index}:80` };
    return [
      { index: 2 * index, process: 0, type: 'invoke', f: 'read', value: null },
      { index: 2 * index + 1, process: 0, type: 'fail', f: 'read', value: null, error },
    ];
  });
  expect(describeErrors(groupErrors(failedRequests(requestsOf(history), undefined, String), 2))).toEqual([
    '3 × POST /v3/kv: connect ECONNREFUSED 10.0.0.0:80, or similar; 2 after the final restart began',
  ]);
});

it('lists errors that differ only in their details as one kind, unless they are those of a service', () => {
  const groups = [
    { message: 'leadership was lost', count: 9, unexplained: 5 },
    { message: 'leadership was lost; cannot reach #', count: 2, unexplained: 2 },
    { message: 'explained', count: 2 },
  ];
  expect(describeUnexplained(groups, { mayFailRequests: true })).toEqual([
    'outside faults: 7 × leadership was lost, or similar',
  ]);
  expect(describeUnexplained(groups, { mayFailRequests: false })).toHaveLength(2);
});

it('lists unexplained responses first, and names only a seed that is sure to show them', () => {
  const groups = [
    { message: 'timed out', count: 9, unexplained: 5, seed: 1 },
    { message: 'status 500', status: 500, count: 2, unexplained: 2, seed: 7 },
  ];
  expect(describeUnexplained(groups)).toEqual([
    'outside faults: 2 × status 500; first with seed 7',
    'outside faults: 5 × timed out',
  ]);
});

it('shortens a long error between words', () => {
  const error = { code: 'refused', message: 'unreachable '.repeat(30) };
  const history: Operation[] = [
    { index: 0, process: 0, type: 'invoke', f: 'read', value: null },
    { index: 1, process: 0, type: 'fail', f: 'read', value: null, error },
  ];
  const [group] = groupErrors(failedRequests(requestsOf(history), undefined, String), -1);
  expect(group?.message).toContain(' unreachable … unreachable ');
});
