import { plural } from '../base/format.ts';
import { hasMeasurableTimes } from '../checker/figures.ts';
import { listChecks } from './check-lines.ts';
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
  // Some histories use small numbers, such as 20 and 40, as times. Read as nanoseconds, they would
  // all be shown as 0 s, so they are removed from the input of the sections that print seconds.
  const hasTimes = hasMeasurableTimes(history.results.stats);
  const input = hasTimes ? history : { ...history, operations: history.operations.map(({ time: _, ...rest }) => rest) };
  const { name, format, command, results, operations, warnings, shrunkFrom } = input;
  const pairs = clientOperations(operations);
  const timeline = buildTimeline(input);
  const findings = findingsSection(input, timeline);
  const checks = checksSection(listChecks(results), noteList('Warnings about the file', warnings));

  // The history to draw on the time axis, or null if the page can have no time axis.
  const drawn = hasTimes ? history : inFileUnits(history);
  const axis = drawn?.isUnitless ? buildTimeline(drawn) : timeline;
  const rows = operationsPanel(drawn ?? input, name);
  const details = html`<div id="panels">${rows}</div>`;
  const charts = chartsSection(input, drawn?.isUnitless ? clientOperations(drawn.operations) : pairs, axis);
  const faultsAndCharts = [hasTimes && faultsSection(input, timeline), charts];
  const timed = html`${overview(axis, results.outages)}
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
${drawn === null ? rows : timed}
${findings !== null && checks}
${statisticsSection(input, pairs)}
<section id="reproduce" aria-labelledby="again"><h2 id="again">Reproduce</h2>${copyableCommand('command', 'again', command)}</section>`,
    footer: 'Written by raft-chaos. Operations are numbered from 0 in the order of the history.',
    script: drawn === null ? 'history' : 'report',
  });
}

/**
 * Multiplies all times by 1e9. The time axis converts nanoseconds to seconds, so it then shows the
 * numbers as the file has them (`fileTime`). Returns null if the file has no times, or if they are
 * not small numbers that count from the start of the history.
 */
function inFileUnits(history: ImportedHistory): ImportedHistory | null {
  const { operations, results } = history;
  const { time: last = 0, fileTime } = operations.findLast(({ time }) => time !== undefined) ?? {};
  if (last === 0 || last >= 1e6 || last !== Number(fileTime)) {
    return null;
  }
  const faults = results.faults.map((fault) => ({
    ...fault,
    startTime: fault.startTime * 1e9,
    ...(fault.endTime !== undefined && { endTime: fault.endTime * 1e9 }),
  }));
  const stretched = operations.map((each) => (each.time === undefined ? each : { ...each, time: each.time * 1e9 }));
  return { ...history, isUnitless: true, operations: stretched, results: { ...results, faults } };
}
