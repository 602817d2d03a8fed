import type { CheckedTraces, RuleViolation } from '../../checker/protocol.ts';
import type { NewOperation } from '../../history/operation.ts';
import type { SystemObserver } from '../../system/observer.ts';
import { traceObserverOf } from '../spec/definitions.ts';
import { MergedTraces } from '../store/merged-traces.ts';
import type { TestRecord } from '../store/run-folder.ts';

/**
 * Checks the traces that the nodes wrote during a run, and records any broken rules in the history, so that the run can be judged from the history
 * alone.
 */
export async function recordBrokenRules(
  record: (operation: NewOperation) => void,
  folder: string,
  test: Pick<TestRecord, 'options' | 'traceOffsetsNs'>,
  brought: SystemObserver | undefined,
): Promise<void> {
  const observer = traceObserverOf(test.options, brought);
  if (observer?.check === undefined) return;
  const traces = new MergedTraces(folder, test, observer);
  const { nodes } = traces;
  if (nodes.length === 0) return;
  record({ type: 'invoke', process: 'nemesis', f: 'node-traces' });
  const found: RuleViolation[] = [];
  let [lines, timeNs] = [0, 0];
  const watch = observer.check((broken) => found.push({ ...broken, timeNs }));
  for (let next = await traces.next(); next !== null; next = await traces.next()) {
    lines++;
    timeNs = next.timeNs;
    if (next.event === null) watch.missed(next.node, next.isLeftOut);
    else watch.take(next.event);
  }
  const value: CheckedTraces = { nodes, lines, incomplete: [...watch.incomplete].sort() };
  record({ type: 'info', process: 'nemesis', f: 'node-traces', value });
  for (const broken of found) {
    record({ type: 'invoke', process: 'nemesis', f: 'broken-rule', value: { rule: broken.rule } });
    record({ type: 'info', process: 'nemesis', f: 'broken-rule', value: broken });
  }
}
