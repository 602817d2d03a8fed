// Prints the results of a run or of a checked history.

import { relative } from 'node:path';
import { escapeControl } from '../base/escape.ts';
import { abbreviate, formatCount, formatElapsed, formatList, plural } from '../base/format.ts';
import { describeLatency, describeOutcomes, describeThroughput } from '../checker/figures.ts';
import { titleWithClass } from '../checker/findings.ts';
import { tellEpisode } from '../checker/health/episodes.ts';
import { describeEffect } from '../checker/health/faults.ts';
import { describeOutage } from '../checker/health/outages.ts';
import { nameIncidents } from '../checker/incidents.ts';
import { tellPowerCuts } from '../checker/lead-up.ts';
import type { Anomaly, FaultRecord, Finding, Results } from '../checker/verdict.ts';
import { accountOf, describeFaults } from '../report/account.ts';
import { type CheckLine, groupChecks, listChecks } from '../report/check-lines.ts';
import { markSimulated } from '../report/format.ts';
import type { CheckedRun } from '../runner/run-result.ts';
import type { Take } from './layout.ts';
import { checkRow, type Row, type Terminal, verdictRow } from './terminal.ts';

/** A labelled line of output, such as `['outage', 'from 3 s to 8 s']`. */
export type Note = readonly [label: string, text: string];

/** How many faults or outages are printed in one list. The report has all of them. */
const maxListed = 3;
/** How many line numbers of the history file are printed for one anomaly. */
const maxLines = 8;

export function noteRow([label, text]: Note): Row {
  return { label: `  ${`${escapeControl(label)}:`.padEnd(11)} `, text };
}

export function noteRows(label: string, texts: readonly string[]): Row[] {
  return texts.map((text) => noteRow([label, text]));
}

/** Rows for the `shown` part of a list. The last one says where to find the rest. */
export function partialRows(label: string, shown: readonly string[], total: number, place = 'the report'): Row[] {
  const rest = total > shown.length ? [`(${place} has ${total - shown.length}${shown.length > 0 ? ' more' : ''})`] : [];
  return total === 0 ? [] : noteRows(label, [...shown.slice(0, -1), [...shown.slice(-1), ...rest].join(' ')]);
}

/** A command or a path, which is never wrapped. */
export function verbatimRow(label: string, text: string): Row {
  return { ...noteRow([label, text]), isVerbatim: true };
}

/** The report's path, relative to the current folder if it is inside that folder. */
export function reportRow(report: string): Row {
  const path = relative(process.cwd(), report);
  return verbatimRow('report', path.startsWith('..') ? report : path);
}

export function printNotes(terminal: Terminal, notes: readonly Note[]): void {
  terminal.printRows(notes.map(noteRow));
}

export function printVerbatim(terminal: Terminal, label: string, text: string): void {
  terminal.printRows([verbatimRow(label, text)]);
}

export function printReportPath(terminal: Terminal, report: string): void {
  terminal.printRows([reportRow(report)]);
}

/** Returns the headline that follows VALID, INVALID or UNKNOWN. */
export function headlineOf(results: Results): string {
  const { valid, findings, summary } = results;
  if (valid !== true) {
    return findings[0]?.title ?? summary;
  }
  const all = listChecks(results);
  const passed = all.filter(({ outcome }) => outcome === true).length;
  const text = `${plural(passed, 'check')} passed`;
  return passed === all.length ? `All ${text}` : `${text}, ${all.length - passed} tested nothing`;
}

/** Prints what follows the headline of a checked history: findings, all checks and figures. */
export function printResults(terminal: Terminal, results: Results): void {
  terminal.printRows(findingRows(results, (_, items) => [...items]));
  terminal.print('');
  terminal.printRows(
    checkRows(
      results,
      listChecks(results).map(({ brief: _, ...check }) => check),
    ),
  );
  terminal.print('');
  printNotes(terminal, [...describeStats(results.stats), ...describeCircumstances(results)]);
}

/** The verdict of a run. The faults are not listed, because they were printed as they happened. */
export function digestRows(run: CheckedRun, take: Take): Row[] {
  const { valid, digest, servers = [] } = run;
  const { errors, warnings, activity, hardCases } = digest;
  const isInvalid = valid === false;
  const activityRows =
    hardCases === null
      ? noteRows('activity', take('activity', activity === '' ? [] : [activity]))
      : noteRows('hard cases', [[hardCases, ...take('activity', [activity])].filter(Boolean).join('; ')]);
  return [
    verdictRow(valid, markSimulated(valid === true ? digest.headline : headlineOf(run), run.backend)),
    ...findingRows(run, take),
    ...fittedCheckRows(run, take),
    ...(isInvalid ? [] : activityRows),
    ...take('operations', [noteRow(describeOperations(run.stats))]),
    ...partialRows('errors', take('errors', errors, 1), errors.length),
    ...noteRows('server', take('servers', servers)),
    ...partialRows(
      'warning',
      take(isInvalid ? 'background' : 'warnings', warnings, isInvalid ? 0 : 1),
      warnings.length,
    ),
  ];
}

type Diagnosed = Results & Pick<CheckedRun, 'cause' | 'causeRule'>;

/** The findings, preceded by the `cause` of an invalid or unknown verdict, if any. */
function findingRows(results: Diagnosed, take: Take): Row[] {
  const { cause, findings } = results;
  const shown = take('findings', findings, 1);
  const rows = shown.flatMap((finding, index) => {
    const circumstances = [...faultNotes(results, finding, take).map(noteRow), ...leadUpRows(results, finding)];
    return index === 0
      ? [...describeEvidence(results, finding, results).map(noteRow), ...circumstances]
      : [
          noteRow(['also', titleWithClass(finding)]),
          ...describeEvidence(results, finding).map(noteRow),
          ...take('background', circumstances),
        ];
  });
  const rest = findings.slice(shown.length).map(titleWithClass);
  // Findings of liveness come last, so there is no other if one of them is first.
  const isOnlyLiveness = findings[0]?.severity === 'liveness';
  return [
    ...noteRows('class', isOnlyLiveness ? ['liveness, not safety: the system failed to make progress'] : []),
    ...noteRows('cause', cause === undefined ? [] : [cause]),
    ...rows,
    ...noteRows('also', rest.length === 0 ? [] : [abbreviate(rest, maxListed, String).join('; ')]),
  ];
}

/** Names every check. Those without a row of their own share one for each outcome. */
function fittedCheckRows(run: CheckedRun, take: Take): Row[] {
  const { checks } = run.digest;
  const failed = checks.filter(({ outcome }) => outcome === false);
  const undecided = checks.filter(({ outcome }) => outcome === 'unknown');
  const passed = (role: CheckLine['role']) =>
    checks.filter((check) => check.role === role && (check.outcome === true || check.outcome === 'untested'));
  const explained =
    run.valid === false
      ? take('checks of a failure', [...failed, ...undecided, ...passed('guarantee')])
      : [
          ...take('caveats', [...undecided, ...passed('caveat')]),
          ...take('guarantees', passed('guarantee'), 1),
          ...take('recovery', passed('recovery')),
        ];
  const own = checks.filter((check) => explained.includes(check));
  const shared = groupChecks(checks.filter((check) => !explained.includes(check)));
  return [
    ...checkRows(run, own),
    ...shared.map(({ outcome, label, names }) => checkRow(outcome, '', `${label}: ${names}`)),
  ];
}

function checkRows({ valid, quotedCheckers = [] }: Results, checks: readonly CheckLine[]): Row[] {
  const width = Math.max(...checks.map(({ name }) => name.length));
  return checks.map(({ outcome, name, text, brief = text }) => {
    const isInHeadline = valid === 'unknown' && quotedCheckers.includes(name);
    return checkRow(outcome, name.padEnd(width), isInHeadline ? 'no verdict' : brief);
  });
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

/** An example of a finding and the Raft rule that was violated, unless they repeat the `cause`. */
function describeEvidence(results: Results, finding: Finding, { cause, causeRule }: Partial<Diagnosed> = {}): Note[] {
  const { examples, violation } = accountOf(results, finding);
  const example = examples[0]?.[1];
  const notes: Note[] = [];
  if (example !== undefined && example.kind !== causeRule) {
    notes.push(['example', describeExample(example)]);
  }
  if (cause === undefined && violation !== undefined) {
    notes.push(['violation', violation.sentence]);
  }
  return notes;
}

/** The faults that coincided with a finding, unless its episode tells them. */
function faultNotes(results: Results, finding: Finding, take: Take): Note[] {
  const { faults } = accountOf(results, finding);
  const names = nameIncidents(results, faults?.indices ?? []);
  const active = faults?.when === 'during' ? take('faults', names.slice(0, maxListed), 1) : [];
  // A failure that shows late, as in a final read, may concern the requests of an earlier episode.
  const { episode, precedesFaults } = finding;
  if (faults === undefined || !(episode === undefined || precedesFaults || (episode.hasEnded && active.length > 0))) {
    return [];
  }
  if (active.length === 0) {
    return [['faults', describeFaults(faults, abbreviate(names, maxListed, String).join('; '))]];
  }
  if (names.length > active.length) {
    active[active.length - 1] += ` (and ${names.length - active.length} more)`;
  }
  return [['faults', [...active, ...(faults.isAlsoWithout ? ['also seen without a fault'] : [])].join('\n')]];
}

/** Only one finding lists its steps, and one its power cuts. The report has those of all. */
function leadUpRows({ findings }: Results, finding: Finding): Row[] {
  const isFirstWith = (part: 'episode' | 'powerCuts') => finding === findings.find((each) => each[part] !== undefined);
  const listRows = (label: string, lines: readonly string[]): Row[] =>
    lines.length === 0 ? [] : [{ ...noteRow([label, lines.join('\n')]), isUncut: true }];

  const { episode } = finding;
  const told = episode === undefined ? [] : tellEpisode(isFirstWith('episode') ? episode : { ...episode, steps: [] });
  return [
    ...listRows('episode', told),
    ...listRows('power cut', isFirstWith('powerCuts') ? tellPowerCuts(finding) : []),
  ];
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

function describeStats(stats: Results['stats']): Note[] {
  const latency = describeLatency(stats);
  return latency === null ? [describeOperations(stats)] : [describeOperations(stats), ['latency', latency]];
}
