// Renders the findings at the top of an invalid run's report. A finding is a group of anomalies
// with one probable cause. Each finding is explained by its clearest anomaly, and its other
// anomalies are collapsed. An anomaly's *proof* is the diagram or table of the operations that show
// it.
//
// In the code, a `cause` is the event in the nodes' traces that led to an anomaly, or null if the
// traces show none.

import { plural } from '../../base/format.ts';
import { describeRelated, titleWithClass } from '../../checker/findings.ts';
import { tellEpisode } from '../../checker/health/episodes.ts';
import { groupFinder } from '../../checker/health/roles.ts';
import { tellPowerCuts } from '../../checker/lead-up.ts';
import { isProtocolRule } from '../../checker/protocol.ts';
import type { Anomaly, Finding, Results } from '../../checker/verdict.ts';
import type { DiagramRow, Explanation } from '../../system/explanation.ts';
import { accountOf } from '../account.ts';
import { describeAnomalyKind } from '../anomaly-descriptions.ts';
import { formatTime, isBlank, previewValue } from '../format.ts';
import { type Content, type Html, html } from '../html.ts';
import type { AnalyzedHistory } from '../input.ts';
import { logDiagram } from '../log/log-diagram.ts';
import { LogIndex } from '../log/log-rows.ts';
import { clientLanes } from '../timeline/client-lanes.ts';
import {
  type AnomalyMark,
  anomalyId,
  anomalyLink,
  listedAnomalies,
  momentLink,
  type Timeline,
} from '../timeline/timeline.ts';
import type { TwoLeaders } from '../timeline/two-leaders.ts';
import {
  citedOperations,
  describeClient,
  describeOperation,
  indexPairs,
  operationLink,
  type PairLookup,
} from './cited-operations.ts';
import { cycleDiagram } from './cycle-diagram.ts';
import { stepList } from './faults-section.ts';
import { faultList } from './finding-faults.ts';

const proofSummary = 'Proof from the recorded history';
const indexNote = html`<p class="note">A number after # is the index of an event in the history, where requests, results and faults each count as events.</p>`;

/** The data needed to describe an anomaly, apart from the anomaly itself. */
interface AnomalyContext {
  readonly results: Results;
  readonly pairOf: PairLookup;
  readonly logs: LogIndex;
  readonly timeline: Timeline;
  /** The periods in which two nodes both claimed to be leader. */
  readonly twoLeaders: readonly TwoLeaders[];
  readonly groupsOf: (anomaly: Anomaly) => readonly string[];
  /** Whether to collapse more details than usual, to save space. */
  readonly isBrief: boolean;
  /**
   * Whether any finding has a known cause. If so, proofs are collapsed, so that the cause is
   * visible without scrolling.
   */
  readonly hasCause: boolean;
}

/**
 * Renders the findings: what broke, its cause, the faults at the time, and the proof. The first
 * finding is expanded, and so is the first that has a cause. `explanations` are in the order of the
 * findings. `isBrief` collapses more details, so that the nodes' timelines below are visible
 * without scrolling.
 */
export function findingsSection(
  { results, operations }: AnalyzedHistory,
  timeline: Timeline,
  explanations: readonly Explanation[] = [],
  twoLeaders: readonly TwoLeaders[] = [],
  { isBrief = false } = {},
): Content {
  if (results.findings.length === 0) {
    return null;
  }
  const pairOf = indexPairs(operations);
  const firstExplained = explanations.findIndex(({ cause }) => cause !== null);
  const logs = new LogIndex(operations, pairOf);
  const groupsOf = groupFinder(operations);
  const context = { results, pairOf, logs, timeline, twoLeaders, groupsOf, isBrief, hasCause: firstExplained >= 0 };
  // For each finding that the page shows, the indices of its anomalies, with the clearest first.
  const listed = listedAnomalies(results);
  const entries = results.findings.slice(0, listed.length).map((finding, index) => {
    const [first, ...others] = listed[index] ?? [];
    const cause = explanations[index]?.cause ?? null;
    const description = describeAnomalyKind(finding.kind, first === undefined ? undefined : results.anomalies[first]);
    const heading = html`<h2>${titleWithClass(finding)}</h2> <span class="note">${description}</span>`;
    const open = index === 0 || index === firstExplained ? html` open` : null;
    const best = first !== undefined ? example(finding, first, cause, context) : null;
    const more = moreExamples(finding, others, context);
    return html`<details class="finding" data-kind="${finding.kind}"${open}><summary>${heading}</summary>
${best}${more}</details>`;
  });

  const rest = results.findings.length - entries.length;
  const restNote = rest > 0 ? html`<p class="note">And ${plural(rest, 'more finding')}: see results.json.</p>` : null;
  return html`<section id="findings" aria-label="Findings">${entries}
${restNote}</section>`;
}

/**
 * Explains a finding by the anomaly at `index`. The proof is expanded only if no finding has a
 * known cause and `isBrief` is false.
 */
function example(finding: Finding, index: number, cause: DiagramRow | null, context: AnomalyContext): Content {
  const anomaly = context.results.anomalies[index];
  if (anomaly === undefined) {
    return null;
  }
  const id = anomalyId(index);
  const mark = context.timeline.marks.find((candidate) => candidate.id === id);
  // The page opens on the client's operation that went wrong, or else on the cause.
  const culprit = context.pairOf(finding.operations[0] ?? -1);
  const operation = culprit?.invocation.process === 'nemesis' ? undefined : culprit;
  const atNs = (operation && mark?.atNs) ?? cause?.timeNs ?? mark?.atNs;

  const moment = atNs === undefined ? null : html` data-moment="${momentLink(atNs, id)}"`;
  const causeLine = cause === null ? null : html`<dt>Cause</dt><dd class="cause">${describeCause(cause, id)}</dd>`;
  const needsIndexNote =
    finding === context.results.findings[0] && anomaly.operations.length > 0 && !isProtocolRule(anomaly.kind);
  const evidence = html`${proof(anomaly, id, context)}${needsIndexNote ? indexNote : null}`;
  const subject = { finding, anomaly, id, cause, mark, atNs };
  const sentence = anomalyLine(subject, context);
  const operationLine =
    operation !== undefined &&
    html`<dt>Operation</dt><dd class="operation">${operationLink(operation)} ${describeClient(operation)}: <code>${describeOperation(operation)}</code></dd>`;
  const faults = faultsLine(subject, context);
  const leadUp = [episodeLine(finding), powerCutLine(finding)];
  const leaders = leadersLine(subject, context);
  const list = (...lines: Content[]): Content => lines.some(Boolean) && html`<dl class="lines">${lines}</dl>`;

  // The brief form shows the cause, and moves the anomaly's sentence into the collapsed proof.
  // Without a cause, it shows the sentence instead.
  const parts = context.isBrief
    ? [
        list(causeLine ?? sentence, operationLine, faults, ...leadUp),
        folded(proofSummary, [list(causeLine && sentence, leaders), evidence]),
      ]
    : [
        list(causeLine, sentence, operationLine, faults, ...leadUp, leaders),
        context.hasCause ? folded(proofSummary, evidence) : evidence,
      ];
  return html`<div id="${id}"${moment}>${parts}</div>`;
}

/** The anomaly by which a finding is explained. */
interface Example {
  readonly finding: Finding;
  readonly anomaly: Anomaly;
  readonly id: string;
  readonly cause: DiagramRow | null;
  /** The anomaly's place on the time axis. Undefined if its operations have no times. */
  readonly mark: AnomalyMark | undefined;
  /** The moment on which the page opens. */
  readonly atNs: number | undefined;
}

/**
 * Renders the anomaly's sentence and a link to its time. The sentence is left out if the cause
 * or the diagram of a cycle already says the same.
 */
function anomalyLine({ finding, anomaly, id, cause, mark }: Example, context: AnomalyContext): Content {
  const isRepeated = cause?.rule === anomaly.kind || (cause === null && cycleDiagram(anomaly, context.pairOf) !== null);
  // Without a cause, only this line links to the anomaly's time.
  const needsLink = cause === null && mark !== undefined;
  if (isRepeated && !needsLink) {
    return null;
  }

  const heading = finding.count > 1 ? 'Example' : 'Anomaly';
  const sentence = isRepeated ? null : anomaly.sentence;
  return html`<dt>${heading}</dt><dd>${sentence} ${timeLink(id, context)}</dd>`;
}

function faultsLine({ finding, mark }: Example, { results, timeline }: AnomalyContext): Content {
  const { faults } = accountOf(results, finding);
  return (
    faults !== undefined && html`<dt>Faults</dt><dd class="faults">${faultList(faults, mark?.atNs, timeline)}</dd>`
  );
}

function episodeLine({ episode }: Finding): Content {
  const [heading, ...steps] = episode === undefined ? [] : tellEpisode(episode);
  return heading !== undefined && html`<dt>Episode</dt><dd class="episode">${heading}${stepList(steps)}</dd>`;
}

function powerCutLine(finding: Finding): Content {
  const lines = tellPowerCuts(finding);
  return lines.length > 0 && html`<dt>Power cut</dt><dd>${stepList(lines)}</dd>`;
}

function leadersLine({ anomaly, atNs }: Example, { twoLeaders, groupsOf }: AnomalyContext): Content {
  const groups = groupsOf(anomaly);
  const overlap = twoLeaders
    .filter(({ group }) => group === undefined || groups.includes(group))
    .find(({ fromNs, toNs }) => atNs !== undefined && fromNs <= atNs && atNs <= toNs);
  return overlap === undefined ? null : html`<dt>Leaders</dt><dd>${overlap.sentence}</dd>`;
}

export function describeCause({ text, source, timeNs }: DiagramRow, id?: string): Html {
  const sourceLine = source !== undefined ? html`<code class="source">${source}</code>` : null;
  const when = timeNs < 0 ? 'while the cluster was starting' : `at ${formatTime(timeNs)}`;
  const link = html`<a class="nowrap" href="${momentLink(timeNs, id)}">${when}</a>`;
  return html`<b>${text}</b> ${link}${sourceLine}`;
}

function timeLink(id: string, { timeline }: AnomalyContext): Content {
  const mark = timeline.marks.find((candidate) => candidate.id === id);
  if (mark === undefined) {
    return null;
  }
  return html`<a class="nowrap" href="${anomalyLink(mark, timeline.endNs)}">${id} at ${formatTime(mark.atNs)}</a>`;
}

/** Renders a finding's other anomalies. They are collapsed, because they share its cause. */
function moreExamples(finding: Finding, indices: readonly number[], context: AnomalyContext): Content {
  const entries = indices.flatMap((index) => {
    const anomaly = context.results.anomalies[index];
    if (anomaly === undefined) {
      return [];
    }
    const id = anomalyId(index);
    const summary = html`<summary><span class="id">${id}</span> <b class="kind">${anomaly.kind}</b> ${anomaly.sentence}</summary>`;
    const kindNote = html`<span class="note">${describeAnomalyKind(anomaly.kind, anomaly)}</span>`;
    return html`<details class="anomaly" data-kind="${anomaly.kind}" id="${id}">${summary}
<p>${timeLink(id, context)} ${kindNote}</p>${proof(anomaly, id, context)}</details>`;
  });

  const rest = finding.anomalies.length - 1 - entries.length;
  const related = describeRelated(finding);
  if (entries.length === 0) {
    return null;
  }
  const relatedNote =
    related !== null ? html`<p>Other anomalies that probably have the same cause: ${related}.</p>` : null;
  const restNote =
    rest > 0
      ? html`<p class="note">And ${plural(rest, 'further anomaly', 'further anomalies')}: see results.json.</p>`
      : null;
  return html`<details class="cited"><summary>More examples</summary>${relatedNote}${entries}
${restNote}</details>`;
}

const detailsInDiagram: readonly string[] = ['transactions', 'edges', 'order'];

/** Renders a diagram of the contradiction, and the operations that prove it. */
function proof(anomaly: Anomaly, id: string, { pairOf, logs }: AnomalyContext): Html {
  if (isProtocolRule(anomaly.kind)) {
    return html`<p>The nodes themselves showed this violation, so no operation of a client is needed to prove it.</p>`;
  }
  const diagram = clientLanes(anomaly, pairOf) ?? cycleDiagram(anomaly, pairOf) ?? logDiagram(anomaly, logs);
  const cited = citedOperations(anomaly, id, pairOf);
  const rawDetails = details(anomaly, diagram === null ? [] : detailsInDiagram);
  const foldedOperations = diagram !== null ? folded('Cited operations', cited) : null;
  return html`${diagram ?? cited}
${foldedOperations}${rawDetails}`;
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
  return folded('Raw details', html`<dl class="facts code">${entries}</dl>`);
}

function folded(summary: string, content: Content): Html {
  return html`<details class="cited"><summary>${summary}</summary>${content}</details>`;
}
