// Searches the nodes' logs for panics, failed assertions and corruption, which clients may never
// notice. `searchLogs` finds the lines, a run records them, and `checkLogMatches` gives the
// verdict. Only `crashPatterns` and the user's patterns make a run invalid. `suspiciousPatterns`
// only cause warnings.

import { plural } from '../../base/format.ts';
import type { LogMatch, NodeLogsValue } from '../../history/event-values.ts';
import { type Anomaly, AnomalyCollector, type CheckerResult, maxListedPerKind } from '../verdict.ts';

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

/**
 * The crash reports of runtimes and database servers, in their exact formats. A program that is
 * merely killed prints none of them.
 */
export const crashPatterns: readonly LogPattern[] = [
  // Go
  { kind: 'crash', pattern: /^(panic|fatal error|SIGSEGV|SIGABRT|SIGBUS): / },
  { kind: 'data-race', pattern: /^WARNING: DATA RACE$/ },
  // Rust
  { kind: 'crash', pattern: /^thread '.*' (\(\d+\) )?panicked at / },
  // The JVM, .NET and Node.js
  { kind: 'crash', pattern: /^# A fatal error has been detected by the Java Runtime|^Unhandled exception\. \S+: / },
  { kind: 'assertion', pattern: /^Exception in thread ".*" java\.lang\.AssertionError/ },
  { kind: 'out-of-memory', pattern: /^(Exception in thread ".*"|Terminating due to) java\.lang\.OutOfMemoryError/ },
  { kind: 'out-of-memory', pattern: /^FATAL ERROR: .*Allocation failed - / },
  // C and C++, and the shell that started them
  { kind: 'crash', pattern: /^terminate called (after|without) |^libc\+\+abi: terminating/ },
  { kind: 'crash', pattern: /^(.*: line \d+: +\d+ Segmentation fault|Segmentation fault( \(core dumped\))?$)/ },
  { kind: 'assertion', pattern: /:\d+: .*: Assertion `.*' failed\.$/ },
  { kind: 'memory-error', pattern: /^(==\d+==)?(ERROR|WARNING|SUMMARY): \w+Sanitizer: / },
  { kind: 'memory-error', pattern: /^(\*\*\* stack smashing detected|double free or corruption|(free|malloc)\(\): )/ },
  // PostgreSQL, Redis and its forks, MariaDB and MySQL
  { kind: 'crash', pattern: /\bPANIC: {2}|\(PID \d+\) was terminated by signal (6|7|11): / },
  { kind: 'assertion', pattern: /^TRAP: (FailedAssertion|failed Assert)/ },
  { kind: 'crash', pattern: /=== \w+ BUG REPORT START| crashed by signal: \d|\b(mysqld|mariadbd) got signal \d+ ;/ },
];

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

const maxLineLength = 300;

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
  const compiled = patterns.map((given) => ({
    kind: given.kind,
    pattern: toRegExp(given.pattern),
    except: given.except === undefined ? null : toRegExp(given.except),
    isFailure: !suspiciousPatterns.includes(given),
  }));
  const suspicious = new Map<string, LogMatch>();
  const failing: LogMatch[] = [];
  const unlisted = new Map<string, number>();
  const total = { logs: 0, lines: 0 };

  for (const { node, source, lines } of logs) {
    total.logs++;
    let lineNumber = 0;
    for (const line of lines) {
      lineNumber++;
      continuePanicMessage(failing, { node, line: lineNumber, text: line });

      // The first matching pattern determines the kind of anomaly. Use `search` rather than `test`,
      // because `search` ignores a regular expression's `lastIndex`.
      const match = compiled.find(
        ({ pattern, except }) => line.search(pattern) >= 0 && (except === null || line.search(except) < 0),
      );
      if (match === undefined || isHarmless(line, node, match.kind)) {
        continue;
      }

      const { kind, isFailure } = match;
      const entry = { kind, node, source, line: lineNumber, text: truncateLine(line.trim()) };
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
  return { ...total, failing, unlisted: Object.fromEntries(unlisted), suspicious: [...suspicious.values()] };
}

/** Checks logs on their own, without a history. The verdict is `unknown` if the logs are empty. */
export function checkLogs(
  logs: Iterable<NodeLog>,
  patterns: readonly LogPattern[] = [...crashPatterns, ...suspiciousPatterns],
): CheckerResult {
  const found = searchLogs(logs, patterns);
  const result = checkLogMatches(found);
  const remarks = (found.suspicious ?? []).map((match) => `; suspicious: ${toAnomaly(match).sentence}`);
  return { ...result, valid: found.lines > 0 ? result.valid : 'unknown', reason: result.reason + remarks.join('') };
}

/**
 * Checks the node logs from a run. Empty logs are valid here, because the run is also covered by
 * other checkers.
 */
export function checkLogMatches({ logs, lines, failing, unlisted }: NodeLogsValue): CheckerResult {
  const findings = new AnomalyCollector();
  findings.addAll({ anomalies: failing.map(toAnomaly), unlisted });
  const stats = { logs, lines, ...findings.counts() };
  if (findings.total > 0) {
    return { valid: false, reason: `log lines: ${findings.formatCounts()}`, ...findings.result(), stats };
  }
  const reason =
    lines === 0
      ? 'no node has logged anything'
      : `no error patterns in ${plural(lines, 'line')} of ${plural(logs, 'log')}`;
  return { valid: true, reason, anomalies: [], stats };
}

export function describeSuspicious(match: LogMatch): string {
  return `${toAnomaly(match).sentence} (if that is a failure, add it to failurePatterns; if not, to ignorePatterns)`;
}

/** Rust prints the message of a panic on the next line. This appends such a line to its match. */
function continuePanicMessage(matches: LogMatch[], next: Pick<LogMatch, 'node' | 'line' | 'text'>): void {
  const last = matches.at(-1);
  if (last?.node === next.node && last.line === next.line - 1 && /panicked at \S+:$/.test(last.text)) {
    matches[matches.length - 1] = { ...last, text: truncateLine(`${last.text} ${next.text.trim()}`) };
  }
}

function toRegExp(pattern: string | RegExp): RegExp {
  return typeof pattern === 'string' ? new RegExp(pattern, 'u') : pattern;
}

function truncateLine(text: string): string {
  return text.length > maxLineLength ? `${text.slice(0, maxLineLength)}...` : text;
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
