import type { CheckedTraces, RuleViolation } from '../../checker/protocol.ts';
import type { SystemObserver } from '../../system/observer.ts';
import { type RecordOperation, recordNemesisOp } from '../clients.ts';
import { traceObserverOf } from '../spec/definitions.ts';
import { MergedTraces } from '../store/merged-traces.ts';
import type { TestRecord } from '../store/run-folder.ts';

/**
 * Checks the traces that the nodes wrote during a run, and records any rule violations in the history, so that the run can be checked from the history
 * alone.
 */
export async function recordRuleViolations(
  record: RecordOperation,
  folder: string,
  test: Pick<TestRecord, 'options' | 'traceOffsetsNs'>,
  userObserver: SystemObserver | undefined,
): Promise<void> {
  const observer = traceObserverOf(test.options, userObserver);
  if (observer?.check === undefined) return;
  const traces = new MergedTraces(folder, test, observer);
  const { nodes } = traces;
  if (nodes.length === 0) return;
  record({ type: 'invoke', process: 'nemesis', f: 'node-traces' });
  const violations: RuleViolation[] = [];
  let [lines, timeNs] = [0, 0];
  const monitor = observer.check((violation) => violations.push({ ...violation, timeNs }));
  for (let next = await traces.next(); next !== null; next = await traces.next()) {
    lines++;
    timeNs = next.timeNs;
    if (next.event === null) monitor.markGap(next.node, next.isGap);
    else monitor.addEvent(next.event);
  }
  const value: CheckedTraces = { nodes, lines, incomplete: [...monitor.incompleteNodes].sort() };
  record({ type: 'info', process: 'nemesis', f: 'node-traces', value });
  // Two leaders in one term result from a second vote, even if the nodes' clocks put the vote later.
  const [first] = violations;
  const isCause = ({ rule, term }: RuleViolation): boolean =>
    first?.rule === 'election-safety' && rule === 'one-vote' && term === first.term;
  violations.sort((a, b) => Number(isCause(b)) - Number(isCause(a)));
  for (const violation of violations) recordNemesisOp(record, 'broken-rule', { rule: violation.rule }, violation);
}
