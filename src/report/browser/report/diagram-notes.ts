// The sentences around the sequence diagram, which say how to read it and what it leaves out.

import { formatDuration, formatSeconds, plural } from '../../../base/format.ts';
import type { DiagramData, ShownExplanation } from '../../explanation/diagram-data.ts';
import { type Html, html } from '../../html.ts';

/** Returns a note if no row is known to have caused the anomaly (`cause` is then negative). */
export function explanationSummary({ cause }: ShownExplanation): Html {
  const noCause =
    cause < 0 && html`<p class="note">No single step is known to have caused this. Read the steps from their end.</p>`;
  return html`${noCause}`;
}

export function describeOmitted({ omitted: { messages, others } }: ShownExplanation): string {
  const parts = [messages > 0 && plural(messages, 'message'), others > 0 && plural(others, 'other step')].filter(
    Boolean,
  );
  return parts.length === 0
    ? ''
    : `Not shown: ${parts.join(' and ')} that repeat others or matter less to this anomaly.`;
}

/**
 * Says which rows were kept if not all fit in the page: those within `radiusNs` of one of the
 * times in `momentsNs`. A null radius means that no row of that class was dropped. `momentsNs` is
 * `[0]` if the run had no crash, fault or anomaly.
 */
export function describeSample({ radiusNs: { important, routine }, momentsNs }: DiagramData): string {
  const moments =
    momentsNs.at(-1) === 0
      ? 'the start of the run'
      : 'a crash, the start or end of a listed fault, or a sample of the anomalies';
  const limits = [
    routine !== null && `routine steps only within ${formatDuration(routine)}`,
    important !== null && `important steps only within ${formatDuration(important)}`,
  ].filter(Boolean);
  return limits.length === 0 ? '' : `This page has ${limits.join(' and ')} of ${moments}.`;
}

/** Says where the rows come from. `tracedUntilNs` is null if the traces were read to their end. */
export function describeTraces({ tracedUntilNs, hasUnreadTraces }: DiagramData): string {
  if (hasUnreadTraces) {
    return 'The run has traces, but reading them requires the system’s module. To see the messages between nodes, run “raft-chaos report <folder> --system <file>”.';
  }
  if (tracedUntilNs === 0) {
    return 'The run has no traces, so the steps come from its history, without the messages between nodes.';
  }
  const legend = 'A message’s arrow runs from when it was sent to when it arrived; one that ends in a cross was lost.';
  return tracedUntilNs === null
    ? legend
    : `After ${formatSeconds(tracedUntilNs / 1e9)}, the steps come from the history alone. ${legend}`;
}
