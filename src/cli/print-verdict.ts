// Prints the results of a run or of a checked history.

import { relative } from 'node:path';
import type { CheckedRun } from '../api/run-result.ts';
import { formatCount, formatElapsed, plural } from '../base/format.ts';
import { describeLatency, describeOutcomes, describeThroughput } from '../checker/figures.ts';
import { describePlainActions } from '../checker/health/actions.ts';
import { tellEpisode } from '../checker/health/episodes.ts';
import { describeEffect } from '../checker/health/faults.ts';
import { describeNoFault, describeOutage } from '../checker/health/outages.ts';
import { nameIncidents } from '../checker/incidents.ts';
import { isProtocolRule } from '../checker/protocol.ts';
import {
  type Anomaly,
  abbreviate,
  checkOutcome,
  type FaultRecord,
  type Finding,
  formatList,
  type Results,
} from '../checker/verdict.ts';
import type { RunDigest } from '../report/digest.ts';
import { markSimulated } from '../report/format.ts';
import type { Terminal } from './terminal.ts';

/** A labelled line of output, such as `['outage', 'from 3 s to 8 s']`. */
export type Note = readonly [label: string, text: string];

/** How many faults or outages are printed in one list. The report has all of them. */
const maxListed = 3;
/** How many line numbers of the history file are printed for one anomaly. */
const maxLines = 8;

const labelOf = (label: string): string => `  ${`${label}:`.padEnd(11)} `;

export function printNotes(terminal: Terminal, notes: readonly Note[]): void {
  for (const [label, text] of notes) {
    terminal.printText(labelOf(label), text);
  }
}

/** Prints a command or a path, which is never wrapped. */
export function printVerbatim(terminal: Terminal, label: string, text: string): void {
  terminal.print(`${labelOf(label)}${text}`);
}

/** Prints the report's path, relative to the current folder if it is inside that folder. */
export function printReportPath(terminal: Terminal, report: string): void {
  const path = relative(process.cwd(), report);
  printVerbatim(terminal, 'report', path.startsWith('..') ? report : path);
}

/** Returns the headline that follows VALID, INVALID or UNKNOWN. */
export function headlineOf({ valid, findings, checkers, summary }: Results): string {
  if (valid !== true) {
    return findings[0]?.title ?? summary;
  }
  const all = Object.values(checkers).map(checkOutcome);
  const passed = all.filter((outcome) => outcome === true).length;
  const text = `${plural(passed, 'check')} passed`;
  return passed === all.length ? `All ${text}` : `${text}, ${all.length - passed} tested nothing`;
}

/** Prints what follows the headline of a checked history: findings, all checks and figures. */
export function printResults(terminal: Terminal, results: Results): void {
  printFindings(terminal, results);
  terminal.print('');
  const checks = Object.entries(results.checkers).map(([name, check]) => ({
    outcome: checkOutcome(check),
    name,
    text: check.reason,
  }));
  printChecks(terminal, results, checks);
  terminal.print('');
  printNotes(terminal, [...describeStats(results.stats), ...describeCircumstances(results)]);
}

/**
 * Prints the verdict of a run with its `digest`, a short summary. The faults are not listed,
 * because they were printed as they happened.
 */
export function printDigest(terminal: Terminal, run: CheckedRun): void {
  const { valid, digest, outages, servers = [] } = run;
  terminal.printVerdict(valid, markSimulated(valid === true ? digest.activity : headlineOf(run), run.backend));
  printFindings(terminal, run, run);
  printChecks(terminal, run, digest.checks);

  const unexplained = outages.filter(({ faults }) => faults.length === 0);
  printNotes(terminal, [
    describeOperations(run.stats),
    // The operator's actions that ran without a fault being injected into them.
    ...describePlainActions(run.faults).map((text): Note => ['actions', text]),
    ...errorNotes(digest.errors),
    ...servers.map((server): Note => ['server', server]),
    ...abbreviate(unexplained, maxListed, describeOutage).map((text): Note => ['outage', `${text} (no fault)`]),
    ...(valid === false ? [] : digest.triedCases).map((text): Note => ['only tried', text]),
    ...(valid === false ? [] : digest.missedCases).map((text): Note => ['not tested', text]),
    ...digest.warnings.map((warning): Note => ['warning', warning]),
  ]);
}

type Cause = Pick<CheckedRun, 'cause' | 'causeRule'>;

/** Prints the findings, preceded by the `cause` of an invalid or unknown verdict, if any. */
function printFindings(terminal: Terminal, results: Results, diagnosis: Cause = {}): void {
  const { cause } = diagnosis;
  if (cause !== undefined) {
    printNotes(terminal, [['cause', cause]]);
  }
  for (const [index, finding] of results.findings.entries()) {
    if (index > 0) {
      terminal.printText(labelOf('also'), finding.title);
    }
    printNotes(terminal, describeFinding(results, finding, index === 0 ? diagnosis : {}));
  }
}

function printChecks(terminal: Terminal, { valid, quotedCheckers = [] }: Results, checks: RunDigest['checks']): void {
  const width = Math.max(...checks.map(({ name }) => name.length));
  for (const { outcome, name, text } of checks) {
    const isInHeadline = valid === 'unknown' && quotedCheckers.includes(name);
    terminal.printCheck(outcome, name.padEnd(width), isInHeadline ? 'no verdict' : text);
  }
}

/**
 * Returns notes on which kind of server simulated each dependency, on the outages, on the faults
 * that cannot be shown to have taken effect, and on the warnings.
 */
function describeCircumstances({ faults, outages, servers = [], warnings = [] }: Results): Note[] {
  const notes = servers.map((server): Note => ['server', server]);

  const periods = abbreviate(outages, maxListed, (outage) => {
    const during = outage.faults.flatMap((index) => faults[index]?.nemesis ?? []);
    const kinds = formatList([...new Set(during)]) || 'no fault';
    return `${describeOutage(outage)} (${kinds})`;
  });
  if (periods.length > 0) {
    notes.push(['outages', periods.join('\n')]);
  }

  const unproven = faults.filter(({ effective }) => !effective);
  for (const text of abbreviate(unproven, maxListed, (fault) => `${describeFault(fault)}: ${describeEffect(fault)}`)) {
    notes.push(['unproven', text]);
  }
  for (const { sentence } of warnings) {
    notes.push(['warning', sentence]);
  }
  return notes;
}

/**
 * Returns notes with an example of a finding, the Raft rule that was violated, and the incidents
 * that coincided with it. `cause` has already been printed, so notes that would repeat it are left
 * out.
 */
function describeFinding(results: Results, finding: Finding, { cause, causeRule }: Cause): Note[] {
  const { anomalies, faults } = results;
  const notes: Note[] = [];
  const [exampleIndex] = finding.anomalies;
  const example = exampleIndex === undefined ? undefined : anomalies[exampleIndex];
  if (example !== undefined && example.kind !== causeRule) {
    notes.push(['example', describeExample(example)]);
  }

  const related = finding.anomalies.flatMap((index) => anomalies[index] ?? []);
  const violation = related.find(({ kind }) => kind !== finding.kind && isProtocolRule(kind));
  if (cause === undefined && violation !== undefined) {
    notes.push(['violation', violation.sentence]);
  }

  const names = nameIncidents(results, finding.faults);
  const active = names.slice(0, maxListed);
  if (names.length > maxListed) {
    active.push(`and ${names.length - maxListed} more that coincided with these anomalies`);
  }
  if (active.length > 0 && finding.precedesFaults) {
    active.push('also seen without a fault');
  }
  // A failure that shows late, as in a final read, may concern the requests of an earlier episode.
  const { episode } = finding;
  const needsFaults = episode === undefined || finding.precedesFaults || (episode.hasEnded && active.length > 0);
  if (needsFaults && faults.length > 0 && finding.operations.length > 0) {
    notes.push(['faults', active.join('\n') || describeNoFault(results, finding)]);
  }
  if (episode !== undefined) {
    // Only one finding lists its steps, to keep the verdict short. The report has those of all.
    const isFirst = finding === results.findings.find((each) => each.episode !== undefined);
    notes.push(['episode', tellEpisode(isFirst ? episode : { ...episode, steps: [] }).join('\n')]);
  }
  return notes;
}

function describeExample({ kind, sentence, lines = [] }: Anomaly): string {
  if (lines.length === 0) {
    return `${kind}: ${sentence}`;
  }
  const noun = lines.length === 1 ? 'line' : 'lines';
  const numbers = formatList(abbreviate(lines, maxLines, String));
  return `${kind}: ${sentence} See ${noun} ${numbers}.`;
}

/** Describes a fault with its start time, which distinguishes repetitions of the same fault. */
function describeFault({ nemesis, description, startTime }: FaultRecord): string {
  return `${nemesis} ${description} at ${formatElapsed(startTime)}`;
}

function describeOperations(stats: Results['stats']): Note {
  const speed = describeThroughput(stats);
  const total = `${formatCount(stats.operations)} (${describeOutcomes(stats)})`;
  return ['operations', speed === null ? total : `${total}; ${speed}`];
}

export function errorNotes(errors: readonly string[]): Note[] {
  return errors.length === 0 ? [] : [['errors', errors.join('\n')]];
}

function describeStats(stats: Results['stats']): Note[] {
  const latency = describeLatency(stats);
  return latency === null ? [describeOperations(stats)] : [describeOperations(stats), ['latency', latency]];
}
