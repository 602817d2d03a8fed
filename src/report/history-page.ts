import { plural } from '../base/format.ts';
import { hasMeasurableTimes } from '../checker/figures.ts';
import { copyableCommand } from './command.ts';
import { renderDocument } from './document.ts';
import { verdictLabel } from './format.ts';
import { html } from './html.ts';
import type { ImportedHistory } from './input.ts';
import { clientCount, clientOperations } from './outcomes.ts';
import { shrunkNotice } from './reproduction.ts';
import { operationsPanel } from './rows/panels.ts';
import { findingsSection } from './sections/anomalies-section.ts';
import { chartsSection } from './sections/charts-section.ts';
import { checksSection, noteList } from './sections/checks-section.ts';
import { faultsSection } from './sections/faults-section.ts';
import { verdictHeader } from './sections/header-section.ts';
import { statisticsSection } from './sections/statistics-section.ts';
import { overview } from './timeline/overview.ts';
import { buildTimeline } from './timeline/timeline.ts';

/**
 * Renders the page that `raft-chaos check --report` writes for an imported history, meaning one
 * that `raft-chaos run` did not record.
 */
export function renderHistoryReport(history: ImportedHistory): string {
  // A page without a time axis has only the list of operations, which quotes the file's times.
  const hasTimes = hasMeasurableTimes(history.results.stats);
  const input = hasTimes ? history : { ...history, operations: history.operations.map(({ time: _, ...rest }) => rest) };
  const { name, format, command, results, operations, warnings, shrunkFrom } = input;
  const pairs = clientOperations(operations);
  const timeline = buildTimeline(input);
  const findings = findingsSection(input, timeline);
  const checks = checksSection(results, noteList('Warnings about the file', warnings));

  const rows = operationsPanel(input, name);
  const details = html`<div id="panels">${rows}</div>`;
  const faultsAndCharts = [faultsSection(input, timeline), chartsSection(results, pairs, timeline)];
  const timed = html`${overview(timeline, results.outages)}
${results.valid === true ? [faultsAndCharts, details] : [details, faultsAndCharts]}`;
  const notice =
    shrunkFrom !== undefined &&
    shrunkNotice('the original history', shrunkFrom.path, plural(shrunkFrom.operations, 'operation'));

  // The findings come first. If there are none, the checks take their place.
  return renderDocument({
    title: `${verdictLabel(results.valid)} · ${name}`,
    body: html`${verdictHeader(input, name, [`format ${format}`, plural(clientCount(pairs), 'client')])}
${notice}
${findings ?? checks}
${hasTimes ? timed : rows}
${findings !== null && checks}
${statisticsSection(input, pairs)}
<section id="reproduce" aria-labelledby="again"><h2 id="again">Reproduce</h2>${copyableCommand('command', 'again', command)}</section>`,
    footer: 'Written by raft-chaos. Operations are numbered from 0 in the order of the history.',
    script: hasTimes ? 'report' : 'history',
  });
}
