import { expect, it } from 'vitest';
import { checkRegister } from '../../../src/checker/linearizability/register.ts';
import type { Operation } from '../../../src/history/operation.ts';
import { indexPairs } from '../../../src/report/sections/cited-operations.ts';
import { clientLanes } from '../../../src/report/timeline/client-lanes.ts';

/** A call that starts at second `index` and takes half a second. */
function call(index: number, process: number, f: string, value: unknown): Operation[] {
  const both = { process, f, node: `n${process}` };
  return [
    { ...both, index: 2 * index, time: index * 1e9, type: 'invoke', value: f === 'read' ? null : value },
    { ...both, index: 2 * index + 1, time: (index + 0.5) * 1e9, type: 'ok', value },
  ];
}

it('explains a stale read: the old write, the newer write and the read', () => {
  const unrelated = Array.from({ length: 50 }, (_, at) => call(at + 1, at + 10, 'read', 1)).flat();
  const history = [
    ...call(0, 1, 'write', 1),
    ...unrelated,
    ...call(51, 2, 'write', 2),
    ...call(52, 3, 'read', 2),
    ...call(53, 4, 'read', 1),
  ];
  const [anomaly] = checkRegister(history).anomalies;
  if (anomaly === undefined) {
    throw new Error('the read is stale');
  }
  const diagram = clientLanes(anomaly, indexPairs(history))?.text ?? '';
  const rows = diagram.split('<tr>').map((row) =>
    row
      .replaceAll(/<[^>]*>/g, ' ')
      .replaceAll(/\s+/g, ' ')
      .trim(),
  );
  expect(rows.at(-1)).toMatch(/^client 4 .* impossible/);
  expect(rows.slice(1)).toMatchSnapshot();
});
