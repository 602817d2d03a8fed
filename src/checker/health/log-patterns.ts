// Searches the nodes' logs for panics, failed assertions and corruption, which clients may never
// notice. `searchLogs` finds the lines, a run records them, and `checkLogMatches` gives the
// verdict. Only crash reports and the user's patterns make a run invalid. `suspiciousPatterns`
// only cause warnings.

import { shortenError } from '../../base/error-text.ts';
import { plural } from '../../base/format.ts';
import type { LogMatch, NodeLogsValue } from '../../history/event-values.ts';
import { type Anomaly, AnomalyCollector, type CheckerResult, maxListedPerKind } from '../verdict.ts';
import { CrashReport, reportFormats } from './crash-reports.ts';

/** A node's output or log file. */
export interface NodeLog {
  readonly node: string;
  /** The name of the file or stream, such as `stdout`. */
  readonly source: string;
  readonly lines: Iterable<string>;
}

/** A pattern for lines that must not appear in a log. */
export interface LogPattern {
  /** The kind of anomaly to report, such as `crash` or `assertion`. */
  readonly kind: string;
  /**
   * A regular expression that may match anywhere in the line. A string is compiled with the `u`
   * flag.
   */
  readonly pattern: string | RegExp;
  /** A regular expression for lines that match `pattern` but are harmless. */
  readonly except?: string | RegExp;
}

/** Phrases that may report a failure, but also occur in settings, advice and handled errors. */
export const suspiciousPatterns: readonly LogPattern[] = [
  { kind: 'crash', pattern: /\bpanic(ked)?(:| at )|\bPANIC: |"level":"d?panic"/ },
  { kind: 'crash', pattern: /\b(SIGSEGV|SIGABRT|SIGBUS|[Ss]egmentation fault|core dumped)\b/ },
  { kind: 'crash', pattern: /^\s*(Uncaught|Unhandled) |unhandledRejection|Unhandled exception/ },
  { kind: 'out-of-memory', pattern: /OutOfMemoryError|[Oo]ut of memory|heap limit|std::bad_alloc/ },
  { kind: 'assertion', pattern: /\bAssertion(Error|Failed)|\b([Aa]ssertion|[Ii]nvariant) fail(ed|ure)|INVARIANT/ },
  {
    kind: 'corruption',
    pattern: /\b(data|log|WAL|snapshot) (is )?corrupt(ed)?\b|[Cc]hecksum mismatch|page verification failed/,
    // PostgreSQL prints this message whenever it is killed during recovery.
    except: 'This probably means that some data is corrupted',
  },
];

/**
 * Searches the logs of all nodes for lines that match a pattern. Throws if a pattern is invalid. In
 * the result, `failing` lists the first few failures of each kind, and `unlisted` counts the rest.
 * Matches of `suspiciousPatterns` are not failures; `suspicious` has the first of each kind.
 */
export function searchLogs(
  logs: Iterable<NodeLog>,
  patterns: readonly LogPattern[],
  isHarmless: (line: string, node: string, kind: string) => boolean = () => false,
): NodeLogsValue {
  const compiled = patterns.map(compile);
  const suspicious = new Map<string, LogMatch>();
  const failing: LogMatch[] = [];
  const reports = new WeakMap<LogMatch, CrashReport>();
  const unlisted = new Map<string, number>();
  const total = { logs: 0, lines: 0 };

  for (const { node, source, lines } of logs) {
    total.logs++;
    let lineNumber = 0;
    let report: CrashReport | undefined;
    for (const line of lines) {
      lineNumber++;
      const isContinuation = report?.read(line) === true;

      // The first matching pattern determines the kind of anomaly.
      const match = compiled.find(({ matches, format }) => !(isContinuation && format) && matches(line));
      if (match === undefined || isHarmless(line, node, match.kind)) {
        continue;
      }

      const { kind, isFailure, format } = match;
      const entry = { kind, node, source, line: lineNumber, text: shortenError(line.trim()) };
      if (format !== undefined) {
        report = new CrashReport(format, line);
        reports.set(entry, report);
      }
      if (!isFailure) {
        suspicious.set(kind, suspicious.get(kind) ?? entry);
        continue;
      }
      // Report only one crash per node, because a crash prints several matching lines, and may
      // repeat them after each restart.
      if (kind === 'crash' && failing.some((found) => found.kind === kind && found.node === node)) {
        continue;
      }
      const isListed = failing.filter((found) => found.kind === kind).length < maxListedPerKind;
      if (isListed) {
        failing.push(entry);
      } else {
        unlisted.set(kind, (unlisted.get(kind) ?? 0) + 1);
      }
    }
    total.lines += lineNumber;
  }
  const quoted = failing.map((entry) => ({ ...entry, text: reports.get(entry)?.text ?? entry.text }));
  return { ...total, failing: quoted, unlisted: Object.fromEntries(unlisted), suspicious: [...suspicious.values()] };
}

/** Checks logs on their own, without a history. The verdict is `unknown` if the logs are empty. */
export function checkLogs(logs: Iterable<NodeLog>, patterns?: readonly LogPattern[]): CheckerResult {
  const found = searchLogs(logs, patterns ?? [...reportFormats, ...suspiciousPatterns]);
  const result = checkLogMatches(found, patterns === undefined ? 'crash report' : 'match of the given patterns');
  const remarks = (found.suspicious ?? []).map((match) => `; suspicious: ${toAnomaly(match).sentence}`);
  return { ...result, valid: found.lines > 0 ? result.valid : 'unknown', reason: result.reason + remarks.join('') };
}

/**
 * Checks the node logs from a run. Empty logs leave the check untested but valid, because the run
 * is also covered by other checkers. `sought` names the lines that would have failed the check.
 */
export function checkLogMatches(
  { logs, lines, failing, unlisted }: NodeLogsValue,
  sought = 'crash report or match of failurePatterns',
): CheckerResult {
  const findings = new AnomalyCollector();
  findings.addAll({ anomalies: failing.map(toAnomaly), unlisted });
  const stats = { logs, lines, ...findings.counts() };
  if (findings.total > 0) {
    return { valid: false, reason: `log lines: ${findings.formatCounts()}`, ...findings.result(), stats };
  }
  const reason =
    lines === 0 ? 'no node has logged anything' : `no ${sought} in ${plural(lines, 'line')} of ${plural(logs, 'log')}`;
  return { valid: true, untested: lines === 0 || undefined, reason, anomalies: [], stats };
}

export function describeSuspicious(match: LogMatch): string {
  return `${toAnomaly(match).sentence} (if that is a failure, add it to failurePatterns; if not, to ignorePatterns)`;
}

function compile(given: LogPattern) {
  const pattern = toRegExp(given.pattern);
  const except = given.except === undefined ? null : toRegExp(given.except);
  return {
    kind: given.kind,
    // Unlike `test`, `search` ignores a regular expression's `lastIndex`.
    matches: (line: string) => line.search(pattern) >= 0 && (except === null || line.search(except) < 0),
    isFailure: !suspiciousPatterns.includes(given),
    format: reportFormats.find((format) => format === given),
  };
}

function toRegExp(pattern: string | RegExp): RegExp {
  return typeof pattern === 'string' ? new RegExp(pattern, 'u') : pattern;
}

function toAnomaly({ kind, node, source, line, text }: LogMatch): Anomaly {
  return {
    kind,
    sentence: `${node} logged at line ${line} of ${source}: ${text}`,
    operations: [],
    nodes: [node],
    details: { source, line, text },
  };
}
