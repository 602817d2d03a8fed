import { expect, it } from 'vitest';
import { checkSettled } from '../../../src/checker/health/liveness.ts';
import type { Operation } from '../../../src/history/operation.ts';
import type { Settlement } from '../../../src/history/settlement.ts';

type Event = Pick<Operation, 'f' | 'value'>;

function wait(condition: string, outcome: Settlement['outcome'], changes: Partial<Settlement> = {}): Event {
  const gaps = outcome === 'settled' ? [] : [{ sentence: condition }];
  const value = { condition, check: 'recovery', outcome, timeoutMs: 1000, durationNs: 1e9, gaps, ...changes };
  return { f: 'settle', value };
}

function check(events: readonly Event[]) {
  const history = events.map((event, index): Operation => ({ index, type: 'info', process: 'nemesis', ...event }));
  return checkSettled('recovery', history);
}

const served = wait('nodes-serve', 'settled');
const restart = { f: 'final-restart', value: ['n1'] };

it.each<[string, boolean | 'unknown', Event[]]>([
  ['all conditions held', true, [served, wait('load', 'settled'), restart, served]],
  ["only another check's condition is stuck", true, [served, wait('digests', 'stuck', { check: 'replicas' })]],
  ['nothing was awaited', 'unknown', []],
  ['the nodes got no time to recover', 'unknown', [wait('final-reads', 'stuck')]],
  ['nothing was awaited after the restart', 'unknown', [served, restart]],
  ['a condition held with a doubt', 'unknown', [wait('nodes-serve', 'settled', { doubt: 'n1 declined' })]],
  ['a condition held only the second time', 'unknown', [served, wait('load', 'unknown'), wait('load', 'settled')]],
  ['a possible cause is in doubt', 'unknown', [served, wait('replacement', 'unknown'), wait('load', 'stuck')]],
  ['an unrelated condition is in doubt', false, [served, wait('final-reads', 'unknown'), wait('load', 'stuck')]],
  ['the cluster was stuck between faults', false, [wait('commit-indexes', 'stuck'), served]],
])('if %s, valid is %s', (_, valid, events) => {
  expect(check(events).valid).toBe(valid);
});

it('reports a cause, and not its consequences', () => {
  const { anomalies } = check([served, wait('action', 'stuck'), wait('commit-indexes', 'stuck')]);
  expect(anomalies).toMatchObject([{ sentence: 'action', operations: [1] }]);
});
