import { runFiles } from '../controller/store/run-folder.ts';
import { diagramStyle } from '../model/sequence-diagram.ts';
import { renderDocument } from './document.ts';
import { diagramSection } from './explanation/diagram-section.ts';
import { verdictLabel } from './format.ts';
import { html } from './html.ts';
import type { ReportInput } from './input.ts';
import { clientOperations } from './outcomes.ts';
import { embeddedRun, shrunkRunNotice, withoutSecrets } from './reproduction.ts';
import { logsPanel, operationsPanel } from './rows/panels.ts';
import { findingsSection } from './sections/anomalies-section.ts';
import { chartsSection, rolesFigure } from './sections/charts-section.ts';
import { checksSection, runLimits } from './sections/checks-section.ts';
import { faultsSection } from './sections/faults-section.ts';
import { headerSection } from './sections/header-section.ts';
import { settingsSection } from './sections/settings-section.ts';
import { statisticsSection } from './sections/statistics-section.ts';
import { systemMap } from './sections/system-map.ts';
import { findTwoLeaders } from './timeline/lanes.ts';
import { overview } from './timeline/overview.ts';
import { buildTimeline } from './timeline/timeline.ts';

export function renderReport(run: ReportInput): string {
  const input = withoutSecrets(run);
  const { test, results } = input;
  const pairs = clientOperations(input.operations);
  const timeline = buildTimeline(input);
  const findings = findingsSection(input, timeline, input.explanations, findTwoLeaders(input, timeline));
  const checks = checksSection(results, runLimits(input));
  return renderDocument({
    title: `${input.live === 'running' ? 'running' : verdictLabel(results.valid)} · ${test.options.workload.name} on ${test.options.system.name} · seed ${test.options.seed}`,
    body: html`${headerSection(input)}
${shrunkRunNotice(input)}
${findings ?? checks}
${overview(timeline, results.outages)}
<div id="panels">${diagramSection(input)}${operationsPanel(input, `${runFiles.history} in the run’s folder`)}${logsPanel(input)}
${chartsSection(results, pairs, timeline, rolesFigure(input, timeline))}</div>
${faultsSection(input, timeline, systemMap(input, timeline))}
${findings !== null && checks}
${statisticsSection(input, pairs)}
${settingsSection(input)}
${embeddedRun(input)}`,
    footer: 'Written by raft-chaos. Times are seconds since the run began.',
    script: 'report',
    style: diagramStyle,
  });
}
