import { machinesOf } from '../../controller/spec/run-spec.ts';
import { type Html, html, scriptJson } from '../html.ts';
import type { ReportInput } from '../input.ts';
import { anomalyId } from '../timeline/timeline.ts';
import type { DiagramData, ShownExplanation } from './diagram-data.ts';

/**
 * Renders the controls of the report's sequence diagram, and embeds its data, from which the page's
 * script draws it. The user chooses either the rows around the timeline's cursor (`runRows`), or
 * those that led to a finding. `explanations[i]` has the rows for finding `i`.
 */
export function diagramSection({ test, results, explanations, runRows }: ReportInput): Html {
  const shown = explanations
    .slice(0, results.findings.length)
    .map(({ rows, cause, omitted }, index): ShownExplanation => {
      // A finding is labelled with the ID of its first anomaly, such as `A1`.
      const { kind = '', anomalies: [example = 0] = [] } = results.findings[index] ?? {};
      const causeIndex = cause === null ? -1 : rows.indexOf(cause);
      return { item: anomalyId(example), kind, rows, cause: causeIndex, omitted };
    });
  const data: DiagramData = { ...runRows, nodes: machinesOf(test.options), explanations: shown };

  const options = shown.map(({ item, kind }) => html`<option value="${item}">What led to ${item} (${kind})</option>`);
  return html`<section id="diagram" aria-labelledby="diagram-title"><h2 id="diagram-title">Diagram</h2>
<div class="diagram-controls"><select id="diagram-view" aria-label="Steps shown">${options}<option value="">Steps around the cursor</option></select>
<label id="diagram-detail"><input type="checkbox" id="diagram-routine"> also show repeats, routine messages and requests</label></div>
<div id="diagram-summary"></div>
<div id="diagram-steps" role="group" aria-label="Sequence diagram" tabindex="0"></div>
<p id="diagram-note" class="note"></p><noscript><p class="note">The diagram needs JavaScript.</p></noscript>
<script type="application/json" id="diagram-data">${scriptJson(data)}</script></section>`;
}
