// Searches the nodes' logs for panics, failed assertions and corruption, which clients may never
// notice. `searchLogs` finds the lines, a run records them, and `checkLogMatches` gives the
// verdict. Only crash reports and the user's patterns make a run invalid. `suspiciousPatterns`
// only cause warnings, and so do the stack traces of programming errors, unless the user asks for
// more.

import { shortenError } from '../../base/error-text.ts';
import { plural } from '../../base/format.ts';
import type { LogMatch, NodeLogsValue } from '../../history/event-values.ts';
import { mask } from '../mask.ts';
import { type Anomaly, AnomalyCollector, type CheckerResult, maxListedPerKind } from '../verdict.ts';
import { CrashReport, reportFormats } from './crash-reports.ts';
import { type StackTrace, StackTraceReader } from './stack-traces.ts';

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
  { kind: 'assertion', pattern: /\bAssertionFailed|\b([Aa]ssertion|[Ii]nvariant) fail(ed|ure)|INVARIANT/ },
  {
    kind: 'corruption',
    pattern: /\b(data|log|WAL|snapshot) (is )?corrupt(ed)?\b|[Cc]hecksum mismatch|page verification failed/,
    // PostgreSQL prints this message whenever it is killed during recovery.
    except: 'This probably means that some data is corrupted',
  },
];

/** The kind of anomaly for a programming error that a node has logged with its stack. */
export const loggedErrorKind = 'logged-error';

interface SearchOptions {
  /**
   * Whether to pass over a line that would be a match of this kind. If the line begins a crash
   * report, `report` also has the later lines that say what went wrong.
   */
  readonly isHarmless?: (line: string, node: string, kind: string, report?: string) => boolean;
  readonly failOnLoggedErrors?: boolean;
}

/**
 * Searches the logs of all nodes for lines that match a pattern, and for programming errors. Throws
 * if a pattern is invalid. In the result, `failing` lists the first few distinct failures of each
 * kind, and `unlisted` counts the rest. Matches of `suspiciousPatterns` are not failures;
 * `suspicious` has the first of each kind.
 */
export function searchLogs(
  logs: Iterable<NodeLog>,
  patterns: readonly LogPattern[],
  { isHarmless = () => false, failOnLoggedErrors = false }: SearchOptions = {},
): NodeLogsValue {
  const compiled = patterns.map(compile);
  const suspicious = new Map<string, LogMatch>();
  const failures = new MatchList();
  const loggedErrors = failOnLoggedErrors ? failures : new MatchList();
  const total = { logs: 0, lines: 0 };

  for (const log of logs) {
    total.logs++;
    total.lines += searchLog(log, compiled, isHarmless, (match, isFailure) => {
      if (match.kind === loggedErrorKind) {
        loggedErrors.add(match);
      } else if (isFailure) {
        failures.add(match);
      } else {
        suspicious.getOrInsertComputed(match.kind, () => match);
      }
    });
  }
  return {
    ...total,
    failing: failures.listed,
    unlisted: Object.fromEntries(failures.unlisted),
    suspicious: [...suspicious.values()],
    ...(!failOnLoggedErrors && loggedErrors.listed.length > 0 && { loggedErrors: loggedErrors.listed }),
  };
}

interface OpenReport {
  readonly match: LogMatch;
  readonly firstLine: string;
  readonly report: CrashReport;
  stack?: string | undefined;
}

/** Calls `onMatch` for the matches in one log, and returns the number of its lines. */
function searchLog(
  { node, source, lines }: NodeLog,
  patterns: readonly ReturnType<typeof compile>[],
  isHarmless: Required<SearchOptions>['isHarmless'],
  onMatch: (match: LogMatch, isFailure: boolean) => void,
): number {
  // A crash report is complete only when the next one begins, or the log ends.
  let open: OpenReport | undefined;
  const closeReport = (): void => {
    if (open !== undefined && !isHarmless(open.firstLine, node, open.match.kind, open.report.text)) {
      onMatch({ ...open.match, text: open.report.text, ...(open.stack && { stack: open.stack }) }, true);
    }
  };

  const traces = new StackTraceReader((trace) => {
    const { line, text, stack } = trace;
    if (open?.match.line === line) {
      open.stack = stack;
    }
    if (trace.isProgrammingError && !isExcused(trace, (each, kind) => isHarmless(each, node, kind))) {
      onMatch({ kind: loggedErrorKind, node, source, line, text: shortenError(text), ...(stack && { stack }) }, false);
    }
  });

  let lineNumber = 0;
  for (const line of lines) {
    lineNumber++;
    traces.read(line);
    const isContinuation = open?.report.read(line) === true;

    // The first matching pattern determines the kind of anomaly.
    const pattern = patterns.find(({ matches, format }) => !(isContinuation && format) && matches(line));
    if (pattern === undefined) {
      continue;
    }
    const match = { kind: pattern.kind, node, source, line: lineNumber, text: shortenError(line.trim()) };
    if (pattern.format !== undefined) {
      closeReport();
      open = { match, firstLine: line, report: new CrashReport(pattern.format, line) };
    } else if (!isHarmless(line, node, pattern.kind)) {
      onMatch(match, pattern.isFailure);
    }
  }
  traces.end();
  closeReport();
  return lineNumber;
}

/** A failed assertion is as harmless with a stack trace as without. */
function isExcused({ type, text, introduction }: StackTrace, isHarmless: (line: string, kind: string) => boolean) {
  const kind = type.startsWith('AssertionError') ? 'assertion' : loggedErrorKind;
  return isHarmless(text, kind) || isHarmless(introduction, loggedErrorKind);
}

/** Lists the first few distinct matches of each kind, so that a frequent one hides no other. */
class MatchList {
  readonly listed: LogMatch[] = [];
  readonly unlisted = new Map<string, number>();
  readonly #keysByKind = new Map<string, Set<string>>();

  add(match: LogMatch): void {
    const { kind, node, text, stack } = match;
    const keys = this.#keysByKind.getOrInsertComputed(kind, () => new Set<string>());
    // A crash prints several matching lines, and may repeat them after each restart. Only a stack
    // tells that a node had a second one.
    const identity = kind === 'crash' ? stack : (stack ?? mask(text));
    const key = kind === loggedErrorKind ? `${identity}` : `${node} ${identity}`;
    if (!keys.has(key) && keys.size < (kind === loggedErrorKind ? maxLoggedErrors : maxListedPerKind)) {
      keys.add(key);
      this.listed.push(match);
    } else if (kind !== 'crash') {
      this.unlisted.set(kind, (this.unlisted.get(kind) ?? 0) + 1);
    }
  }
}

/** It is high, because a user may have accepted many. */
const maxLoggedErrors = 100;

/** Checks logs on their own, without a history. The verdict is `unknown` if the logs are empty. */
export function checkLogs(logs: Iterable<NodeLog>, patterns?: readonly LogPattern[]): CheckerResult {
  const found = searchLogs(logs, patterns ?? [...reportFormats, ...suspiciousPatterns]);
  const result = checkLogMatches(found, patterns === undefined ? 'crash report' : 'match of the given patterns');
  const noted = [...(patterns === undefined ? (found.loggedErrors ?? []) : []), ...(found.suspicious ?? [])];
  const remarks = noted.map((match) => `; suspicious: ${toAnomaly(match).sentence}`);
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

export function describeLoggedError({ node, text, stack }: LogMatch): string {
  const [, frames] = stack?.match(/.* (at .*)/) ?? [];
  return `${node} logged a programming error: ${text}${frames === undefined ? '' : ` (${frames})`}`;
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

export function toAnomaly({ kind, node, source, line, text, stack }: LogMatch): Anomaly {
  return {
    kind,
    sentence: `${node} logged at line ${line} of ${source}: ${text}`,
    operations: [],
    nodes: [node],
    details: { source, line, text, ...(stack && { stack }) },
  };
}
