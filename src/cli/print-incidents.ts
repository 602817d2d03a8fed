// Prints the incidents of a run as they end. An incident is one fault, hard case or episode,
// together with the cluster's reaction to it.

import { formatElapsed, plural } from '../base/format.ts';
import type { LiveAnomaly } from '../checker/health/live-anomalies.ts';
import { formatWait } from '../checker/incidents.ts';
import { type EndedIncident, maxHoldNs } from '../controller/incident-feed.ts';
import type { Terminal } from './terminal.ts';

/** If more faults than this arrive at once, only those with the longest outages are printed. */
const maxIncidents = 40;
const worstIncidents = 5;
/** After this many consecutive incidents of one kind, further ones are summarized together. */
const maxRepeats = 3;

const indent = ' '.repeat(10);

/** Prints each fault or hard case of a run, and below it what the cluster did. */
export class IncidentPrinter {
  readonly #terminal: Pick<Terminal, 'logClauses'>;
  /** The current streak of consecutive incidents of the same kind. */
  #row: EndedIncident[] = [];

  constructor(terminal: Pick<Terminal, 'logClauses'>) {
    this.#terminal = terminal;
  }

  /** `nowNs` is the time since the start of the run. */
  add(incidents: readonly EndedIncident[], nowNs: number): void {
    if (incidents.length > maxIncidents && incidents.every(({ steps }) => steps === undefined)) {
      this.flush();
      this.#printWorst(incidents);
      return;
    }
    for (const incident of incidents) {
      if (incident.kind !== this.#row[0]?.kind) {
        this.flush();
      }
      this.#row.push(incident);
      if (this.#row.length <= maxRepeats) {
        this.#print(incident);
      }
    }
    // Do not stay silent during a long streak: print the held-back incidents once the oldest has
    // waited for `maxHoldNs`.
    if (nowNs - (this.#row[maxRepeats]?.startNs ?? nowNs) >= maxHoldNs) {
      this.#printRepeats();
    }
  }

  /** Prints an anomaly at once, and so before the incident that is still going on. */
  addAnomaly(anomaly: LiveAnomaly | undefined): void {
    if (anomaly !== undefined) {
      this.#printRepeats();
      this.#printAt(anomaly.timeNs, `✗ ${anomaly.kind}: ${anomaly.sentence}`);
    }
  }

  /** Prints the repeats that have been held back. */
  flush(): void {
    this.#printRepeats();
    this.#row = [];
  }

  #printRepeats(): void {
    const repeats = this.#row.splice(maxRepeats);
    if (repeats.length > 0) {
      this.#print(repeats.length === 1 ? repeats[0]! : summarize(repeats));
    }
  }

  #printWorst(incidents: readonly EndedIncident[]): void {
    const worst = incidents.toSorted((a, b) => b.stallNs - a.stallNs).slice(0, worstIncidents);
    for (const incident of worst.sort((a, b) => a.startNs - b.startNs)) {
      this.#print(incident);
    }
    const rest = plural(incidents.length - worst.length, 'other fault');
    this.#terminal.logClauses(indent, `Clients waited longest during these. The report has the ${rest}.`);
  }

  #printAt(timeNs: number, text: string): void {
    this.#terminal.logClauses(`${formatElapsed(timeNs)}  `.padStart(indent.length), text);
  }

  #print({ startNs, title, outcome }: EndedIncident): void {
    this.#printAt(startNs, title);
    this.#terminal.logClauses(`${indent}→ `, outcome);
  }
}

function summarize(repeats: readonly EndedIncident[]): EndedIncident {
  const stallNs = repeats.reduce((max, incident) => Math.max(max, incident.stallNs), 0);
  const bound = repeats.some(({ isStillStalled }) => isStillStalled) ? 'at least ' : '';
  return {
    ...repeats[0]!,
    title: `the same kind of fault ${plural(repeats.length, 'more time')}, until ${formatElapsed(repeats.at(-1)!.startNs)}`,
    outcome: `the longest time without a successful request was ${bound}${formatWait(stallNs)}`,
  };
}
