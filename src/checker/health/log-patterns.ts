// Searches the nodes' logs for panics, failed assertions and corruption, which clients may never
// notice. `searchLogs` finds the lines, a run records them, and `checkLogMatches` gives the
// verdict.

import { plural } from '../../base/format.ts';
import type { LogMatch, NodeLogsValue } from '../../history/event-values.ts';
import { type Anomaly, AnomalyCollector, type CheckerResult } from '../verdict.ts';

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
 * Patterns for messages that programs print when they crash. A program that is merely killed prints
 * none of them.
 */
export const crashPatterns: readonly LogPattern[] = [
  {
    kind: 'crash',
    pattern: anyOf(
      String.raw`\bpanic(ked)?\b(:| at )`,
      "^thread '.*' panicked",
      String.raw`\bPANIC: `,
      '"level":"d?panic"',
    ),
  },
  { kind: 'crash', pattern: String.raw`\b(SIGSEGV|SIGABRT|SIGBUS|[Ss]egmentation fault|core dumped)\b` },
  { kind: 'crash', pattern: anyOf(String.raw`^\s*(Uncaught|Unhandled) `, 'unhandledRejection', 'Unhandled exception') },
  // Messages from Go, the JVM, C++, Redis and its forks, MariaDB and MySQL.
  { kind: 'crash', pattern: anyOf('^fatal error: ', 'fatal error has been detected by the Java Runtime') },
  {
    kind: 'crash',
    pattern: anyOf(String.raw`\bterminate called (after|without)`, String.raw`^libc\+\+abi: terminating`),
  },
  {
    kind: 'crash',
    pattern: anyOf(
      String.raw`\bBUG REPORT START\b`,
      String.raw`\bcrashed by signal\b`,
      String.raw`\b(mysqld|mariadbd) got signal \d`,
    ),
  },
  { kind: 'out-of-memory', pattern: anyOf('OutOfMemoryError', '[Oo]ut of memory', 'heap limit', 'std::bad_alloc') },
  {
    kind: 'assertion',
    pattern: anyOf(String.raw`\bAssertion(Error| failed|Failed| failure)`, String.raw`\bassertion failed`, 'INVARIANT'),
  },
  // Messages from PostgreSQL (the wording changed in version 16) and MongoDB.
  {
    kind: 'assertion',
    pattern: anyOf(String.raw`\bTRAP: (FailedAssertion|failed Assert)`, String.raw`\b[Ii]nvariant failure\b`),
  },
  { kind: 'memory-error', pattern: String.raw`\b(Address|Leak|Memory|Thread|UndefinedBehavior)Sanitizer:` },
  {
    kind: 'memory-error',
    pattern: anyOf('stack smashing detected', 'double free or corruption', String.raw`(free|malloc)\(\): `),
  },
  { kind: 'data-race', pattern: '^WARNING: DATA RACE' },
  {
    kind: 'corruption',
    pattern: anyOf(String.raw`\b(data|log|WAL|snapshot) (is )?corrupt(ed)?\b`, '[Cc]hecksum mismatch'),
    // PostgreSQL prints this message whenever it is killed during recovery.
    except: 'This probably means that some data is corrupted',
  },
  { kind: 'corruption', pattern: String.raw`\bpage verification failed\b` },
];

function anyOf(...alternatives: readonly string[]): string {
  return alternatives.join('|');
}

const maxLineLength = 300;
const maxListedPerKind = 10;

/**
 * Searches the logs of all nodes for lines that match a pattern. Throws if a pattern is invalid.
 */
export function searchLogs(
  logs: Iterable<NodeLog>,
  patterns: readonly LogPattern[],
  isHarmless: (line: string, node: string, kind: string) => boolean = () => false,
): NodeLogsValue {
  const compiled = patterns.map(({ kind, pattern, except }) => ({
    kind,
    pattern: toRegExp(pattern),
    except: except === undefined ? null : toRegExp(except),
  }));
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

      const { kind } = match;
      // One crash prints several matching lines, and repeats them after each restart.
      if (kind === 'crash' && failing.some((found) => found.kind === kind && found.node === node)) {
        continue;
      }
      const isListed = failing.filter((found) => found.kind === kind).length < maxListedPerKind;
      if (isListed) {
        failing.push({ kind, node, source, line: lineNumber, text: truncateLine(line.trim()) });
      } else {
        unlisted.set(kind, (unlisted.get(kind) ?? 0) + 1);
      }
    }
    total.lines += lineNumber;
  }
  return { ...total, failing, unlisted: Object.fromEntries(unlisted) };
}

/** Checks logs on their own, without a history. The verdict is `unknown` if the logs are empty. */
export function checkLogs(logs: Iterable<NodeLog>, patterns: readonly LogPattern[] = crashPatterns): CheckerResult {
  const found = searchLogs(logs, patterns);
  const result = checkLogMatches(found);
  return found.lines > 0 ? result : { ...result, valid: 'unknown' };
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
