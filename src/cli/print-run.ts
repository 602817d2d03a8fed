import type { DetachedNode } from '../cluster/cluster.ts';
import { describeScenario } from '../controller/scenarios/table.ts';
import { describeNotTested } from '../report/digest.ts';
import { describeSignature } from '../report/format.ts';
import type { CheckedRun, RunResult } from '../runner/run-result.ts';
import { exitStatusOf } from '../runner/status.ts';
import { printFitted, type Take } from './layout.ts';
import { digestRows, type Note, noteRow, noteRows, partialRows, reportRow, verbatimRow } from './print-verdict.ts';
import type { Row, Terminal } from './terminal.ts';

/**
 * Prints a run's result with some more `notes`, ending with the path of its report. It does not
 * print the run's error, if any, because that was printed when the run ended.
 */
export function printRun(terminal: Terminal, run: RunResult, notes: readonly Note[] = []): void {
  printDetached(terminal, run.kind === 'checked' ? run.detached : []);
  if (hasVerdict(run)) {
    printFitted(terminal, run.valid, (take) => runRows(run, [...notTestedNotes(run, take), ...notes], take));
  }
}

/** Gaps in coverage matter only if a run found nothing. */
function notTestedNotes({ valid, digest }: CheckedRun, take: Take): Note[] {
  const gaps = valid === true ? describeNotTested(digest) : null;
  return gaps === null ? [] : [['not tested', [gaps, ...take('advice', [`try \`${digest.nextCommand}\``])].join('; ')]];
}

/** False if the harness failed and no anomaly was found. */
export function hasVerdict(run: RunResult): run is CheckedRun {
  return run.kind === 'checked' && run.status === exitStatusOf(run.valid);
}

export function runRows(run: CheckedRun, notes: readonly Note[], take: Take): Row[] {
  const signatures = run.signatures.map(({ id }) => (run.signatures.length === 1 ? describeSignature(id) : id));
  return [
    ...digestRows(run, take),
    ...scenarioRows(run.valid === true ? undefined : run.scenario, take),
    ...notes.map(noteRow),
    ...partialRows('signature', take('signatures', signatures, 1), signatures.length),
    verbatimRow('reproduce', run.command),
    reportRow(run.report),
  ];
}

export function scenarioRows(name: string | undefined, take: Take): Row[] {
  return noteRows('scenario', take('scenario', name === undefined ? [] : [describeScenario(name)]));
}

/** Prints how to reach the nodes that are still running, and how to remove them. */
function printDetached(terminal: Terminal, detached: readonly DetachedNode[] = []): void {
  const [first] = detached;
  if (first === undefined) {
    return;
  }
  terminal.print('  the cluster is healed and still running. Addresses on its Docker network:');
  for (const { node, container, address } of detached) {
    terminal.print(`    ${node}  ${address}  ${container}`);
  }
  terminal.print(`  open a shell on a node: docker exec -it ${first.container} sh`);
  terminal.print(
    `  if its image has no shell: docker exec -it ${first.agent} sh (same process and network namespaces)`,
  );
  terminal.print('  remove the cluster: raft-chaos doctor clean');
}
