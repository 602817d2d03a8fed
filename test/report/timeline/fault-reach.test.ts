import { expect, it } from 'vitest';
import type { FaultRecord } from '../../../src/checker/verdict.ts';
import type { Operation } from '../../../src/history/operation.ts';
import { affectedNodes } from '../../../src/report/timeline/fault-reach.ts';

it('a rolling restart is drawn on the lanes of the nodes that it restarts', () => {
  const target = { nodes: ['n2', 'n1'] };
  const history: Operation[] = [{ index: 0, process: 'nemesis', type: 'info', f: 'start-restart', value: { target } }];
  const fault: FaultRecord = {
    nemesis: 'restart',
    description: 'n2, then n1',
    operations: [0],
    startTime: 0,
    effective: true,
    leavesQuorum: true,
    hit: [],
    evidence: [],
  };
  expect([...affectedNodes(fault, history)]).toEqual(['n2', 'n1']);
});
