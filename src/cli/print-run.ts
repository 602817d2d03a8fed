import type { RunResult } from '../api/run-result.ts';
import { exitStatusOf } from '../api/status.ts';
import type { DetachedNode } from '../cluster/cluster.ts';
import { describeScenario } from '../controller/scenarios/table.ts';
import { describeSignature } from '../report/format.ts';
import { type Note, printDigest, printNotes, printReportPath, printVerbatim } from './print-verdict.ts';
import type { Terminal } from './terminal.ts';

/**
 * Prints a run's result, ending with the path of its report. It does not print the run's error, if
 * any, because that was printed when the run ended.
 */
export function printRun(terminal: Terminal, run: RunResult, notes: readonly Note[] = []): void {
  // A run without a folder failed before it recorded any history, so it has no result.
  if (run.kind === 'failed') {
    return;
  }
  // The exit status differs from that of the verdict if the harness failed and no anomaly was
  // found. Such a run's verdict is not printed.
  if (run.status !== exitStatusOf(run.valid)) {
    printDetached(terminal, run.detached);
    return;
  }

  printDigest(terminal, run);
  printScenario(terminal, run.valid === true ? undefined : run.scenario);
  printNotes(terminal, notes);
  printDetached(terminal, run.detached);
  // A signature identifies the same failure across runs.
  for (const { id } of run.signatures) {
    printVerbatim(terminal, 'signature', describeSignature(id));
  }
  printVerbatim(terminal, 'reproduce', run.command);
  printReportPath(terminal, run.report);
}

export function printScenario(terminal: Terminal, name: string | undefined): void {
  if (name !== undefined) {
    printNotes(terminal, [['scenario', describeScenario(name)]]);
  }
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
