// The top of an invalid run's report. A finding is a group of anomalies with one probable cause.
// Each is explained by its best example, and the others are folded away.

import { plural } from '../../base/format.ts';
import { describeRelated } from '../../checker/findings.ts';
import type { Anomaly, Finding, Results } from '../../checker/verdict.ts';
import type { Explanation, ExplanationStep } from '../../system/explanation.ts';
import { describeAnomalyKind } from '../anomaly-descriptions.ts';
import { formatTime, isBlank, previewValue } from '../format.ts';
import { type Content, type Html, html } from '../html.ts';
import type { AnalyzedHistory } from '../input.ts';
import { clientLanes } from '../timeline/client-lanes.ts';
import { anomalyId, anomalyLink, listedAnomalies, momentLink, type Timeline } from '../timeline/timeline.ts';
import type { TwoLeaders } from '../timeline/two-leaders.ts';
import { citedOperations, indexPairs, type PairLookup } from './cited-operations.ts';
import { cycleDiagram } from './cycle-diagram.ts';
import { faultsAt } from './finding-faults.ts';

/** The data needed to describe an anomaly, apart from the anomaly itself. */
interface AnomalyContext {
  readonly results: Results;
  readonly pairOf: PairLookup;
  readonly timeline: Timeline;
  readonly twoLeaders: readonly TwoLeaders[];
}

/**
 * Renders the findings: what broke, its cause, the faults at the time, and the proof. The first
 * finding is open. `explanations` are in the order of the findings.
 */
export function findingsSection(
  { results, operations }: AnalyzedHistory,
  timeline: Timeline,
  explanations: readonly Explanation[] = [],
  twoLeaders: readonly TwoLeaders[] = [],
): Content {
  if (results.findings.length === 0) {
    return null;
  }
  const context = { results, pairOf: indexPairs(operations), timeline, twoLeaders };
  const listed = listedAnomalies(results);
  const entries = results.findings.slice(0, listed.length).map((finding, index) => {
    const [first, ...others] = listed[index] ?? [];
    const cause = explanations[index]?.cause ?? null;
    const heading = html`<h2>${finding.title}</h2> <span class="note">${describeAnomalyKind(finding.kind)}</span>`;
    return html`<details class="finding" data-kind="${finding.kind}"${index === 0 && html` open`}><summary>${heading}</summary>
${first !== undefined && example(finding, first, cause, context)}${moreExamples(finding, others, context)}</details>`;
  });

  const rest = results.findings.length - entries.length;
  return html`<section id="findings" aria-label="Findings">${entries}
${rest > 0 && html`<p class="note">And ${plural(rest, 'more finding')}: see results.json.</p>`}</section>`;
}

/**
 * Explains a finding by its best example. If no cause is known, the proof is all there is, so it is
 * shown at once.
 */
function example(finding: Finding, index: number, cause: ExplanationStep | null, context: AnomalyContext): Content {
  const anomaly = context.results.anomalies[index];
  if (anomaly === undefined) {
    return null;
  }
  const id = anomalyId(index);
  const mark = context.timeline.marks.find((candidate) => candidate.id === id);
  const atNs = cause?.timeNs ?? mark?.atNs;

  // The anomaly's sentence is left out if the title, the cause or the cycle already says the same.
  const isRepeated =
    [finding.title, cause?.text].some((text) => text?.includes(anomaly.sentence.replace(/\.$/, ''))) ||
    (cause === null && cycleDiagram(anomaly, context.pairOf) !== null);
  const showsAnomaly = !isRepeated || (cause === null && mark !== undefined);
  const seen = html`${!isRepeated && anomaly.sentence} ${timeLink(id, context)}`;

  const leaders = context.twoLeaders.find(({ fromNs, toNs }) => atNs !== undefined && fromNs <= atNs && atNs <= toNs);
  const evidence = proof(anomaly, id, context.pairOf);
  const moment = atNs !== undefined && html` data-moment="${momentLink(atNs, id)}"`;
  const heading = finding.count > 1 ? 'Example' : 'Anomaly';
  const faultsLine =
    atNs !== undefined &&
    context.timeline.bands.length > 0 &&
    html`<dt>Faults</dt><dd>${faultsAt(atNs, mark?.lastNs ?? atNs, finding, context.timeline)}</dd>`;

  return html`<div id="${id}"${moment}><dl class="lines">
${cause !== null && html`<dt>Cause</dt><dd class="cause">${describeCause(cause, id)}</dd>`}
${showsAnomaly && html`<dt>${heading}</dt><dd>${seen}</dd>`}
${faultsLine}
${leaders !== undefined && html`<dt>Leaders</dt><dd>${leaders.sentence}</dd>`}</dl>
${cause === null ? evidence : html`<details class="cited"><summary>Proof</summary>${evidence}</details>`}</div>`;
}

function describeCause({ text, source, timeNs }: ExplanationStep, id: string): Html {
  const sourceLine = source !== undefined && html`<code class="source">${source}</code>`;
  return html`<b>${text}</b> <a class="nowrap" href="${momentLink(timeNs, id)}">at ${formatTime(timeNs)}</a>${sourceLine}`;
}

function timeLink(id: string, { timeline }: AnomalyContext): Content {
  const mark = timeline.marks.find((candidate) => candidate.id === id);
  if (mark === undefined) {
    return null;
  }
  return html`<a class="nowrap" href="${anomalyLink(mark, timeline.endNs)}">${id} at ${formatTime(mark.atNs)}</a>`;
}

/** The other anomalies are folded away, because they have the same cause. */
function moreExamples(finding: Finding, indices: readonly number[], context: AnomalyContext): Content {
  const entries = indices.flatMap((index) => {
    const anomaly = context.results.anomalies[index];
    if (anomaly === undefined) {
      return [];
    }
    const id = anomalyId(index);
    return html`<details class="anomaly" data-kind="${anomaly.kind}" id="${id}"><summary><span class="id">${id}</span> <b class="kind">${anomaly.kind}</b> ${anomaly.sentence}</summary>
<p>${timeLink(id, context)} <span class="note">${describeAnomalyKind(anomaly.kind)}</span></p>${proof(anomaly, id, context.pairOf)}</details>`;
  });

  const rest = finding.anomalies.length - 1 - entries.length;
  const related = describeRelated(finding);
  if (entries.length === 0) {
    return null;
  }
  return html`<details class="cited"><summary>More examples${related !== null && `, and related anomalies: ${related}`}</summary>${entries}
${rest > 0 && html`<p class="note">And ${plural(rest, 'further anomaly', 'further anomalies')}: see results.json.</p>`}</details>`;
}

/** Renders a diagram of the contradiction, and the operations that prove it. */
function proof(anomaly: Anomaly, id: string, pairOf: PairLookup): Html {
  const diagram = clientLanes(anomaly, pairOf) ?? cycleDiagram(anomaly, pairOf);
  const cited = citedOperations(anomaly, id, pairOf);
  const rawDetails = details(anomaly, diagram === null ? [] : detailsInDiagram);
  return html`${diagram ?? cited}
${diagram !== null && html`<details class="cited"><summary>Cited operations</summary>${cited}</details>`}${rawDetails}`;
}

/**
 * Renders an anomaly's remaining facts in a collapsed section, omitting those already shown in its
 * diagram.
 */
function details({ details: facts = {} }: Anomaly, alreadyShown: readonly string[]): Content {
  const extra = Object.entries(facts).filter(([name, value]) => !isBlank(value) && !alreadyShown.includes(name));
  if (extra.length === 0) {
    return null;
  }
  const entries = extra.map(([name, value]) => html`<div><dt>${name}</dt><dd>${previewValue(value, 2000)}</dd></div>`);
  return html`<details class="cited"><summary>Raw details</summary><dl class="facts code">${entries}</dl></details>`;
}

const detailsInDiagram: readonly string[] = ['transactions', 'edges', 'order'];
