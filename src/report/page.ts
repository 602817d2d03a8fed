// Renders `report.html`, the page of one run. It is a single file that works offline: its styles,
// script and data are embedded. Text and tables are rendered here. The script (browser/report)
// draws the charts, the diagram and the long lists, and makes them follow one time cursor.

import { findIncidents } from '../checker/incidents.ts';
import { runFiles } from '../controller/store/run-folder.ts';
import { diagramStyle } from '../model/sequence-diagram.ts';
import { summarizeChecks } from './check-lines.ts';
import { digestOf } from './digest.ts';
import { renderDocument } from './document.ts';
import { diagramSection } from './explanation/diagram-section.ts';
import { verdictLabel } from './format.ts';
import { html } from './html.ts';
import type { ReportInput } from './input.ts';
import { clientOperations } from './outcomes.ts';
import { embeddedRun, shrunkRunNotice } from './reproduction.ts';
import { logsPanel, operationsPanel } from './rows/panels.ts';
import { findingsSection } from './sections/anomalies-section.ts';
import { chartsSection } from './sections/charts-section.ts';
import { checksSection, runLimits } from './sections/checks-section.ts';
import { faultsSection } from './sections/faults-section.ts';
import { groupsSection } from './sections/groups-section.ts';
import { headerSection } from './sections/header-section.ts';
import { nodesSection } from './sections/nodes-section.ts';
import { settingsSection } from './sections/settings-section.ts';
import { statisticsSection } from './sections/statistics-section.ts';
import { summarySection } from './sections/summary-section.ts';
import { systemMap } from './sections/system-map.ts';
import { summarizeGroups } from './timeline/groups.ts';
import { hasRoles } from './timeline/lanes.ts';
import { overview } from './timeline/overview.ts';
import { buildTimeline } from './timeline/timeline.ts';
import { findTwoLeaders } from './timeline/two-leaders.ts';

export function renderReport(input: ReportInput): string {
  const { test, results } = input;
  const pairs = clientOperations(input.operations);
  const timeline = buildTimeline(input);
  // An incident is a fault together with the cluster's reaction. The digest is a short summary of
  // the run. A finding is a group of anomalies with one cause.
  const incidents = findIncidents(input.operations);
  const digest = digestOf(input, incidents);
  const groups = summarizeGroups(input, timeline);
  const findings = findingsSection(input, timeline, input.explanations, findTwoLeaders(input, timeline), {
    // If the nodes' roles are drawn below, collapse the findings' details to keep them in view.
    isBrief: hasRoles(input) || groups.length > 0,
  });
  const checks = checksSection(digest.checks, runLimits(input, digest));
  const { workload, system, seed } = test.options;
  const status = input.live === 'running' ? 'running' : verdictLabel(results.valid);
  const operations = operationsPanel(input, `${runFiles.history} in the run’s folder`);
  const details = html`<div id="panels">${diagramSection(input)}${operations}${logsPanel(input)}</div>`;
  const faults = faultsSection(input, timeline, systemMap(input, timeline), incidents);
  const charts = chartsSection(input, pairs, timeline);

  // The first screen has the verdict, its cause, and the nodes' timelines. The details (the
  // sequence diagram, operations and logs) come next, unless the run passed. Then the faults and
  // charts go before them.
  return renderDocument({
    title: `${status} · ${workload.name} on ${system.name} · seed ${seed}`,
    body: html`${headerSection(input)}
${shrunkRunNotice(input)}
${findings ?? summarySection(input, digest)}
${results.valid !== true && html`<p id="outcomes"><a href="#checks">Checks</a>: ${summarizeChecks(digest.checks)}</p>`}
${overview(timeline, results.outages)}
${groupsSection(groups, timeline)}${nodesSection(input, timeline, incidents)}
${results.valid === true ? [faults, charts, details] : [details, faults, charts]}
${checks}
${statisticsSection(input, pairs)}
${settingsSection(input)}
${embeddedRun(input)}`,
    footer: 'Written by raft-chaos. Times are seconds since the run began.',
    script: 'report',
    style: diagramStyle,
  });
}
