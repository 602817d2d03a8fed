// Picks the lines of a dead program's output that say why it died. Summaries quote only the last
// line, so the cause of a crash is condensed into one line and put last. For example:
//
//   Error: cannot start                   Error: cannot start
//       at main (server.js:3:9)      =>     [cause]: Error: ECONNREFUSED
//     [cause]: Error: ECONNREFUSED        Error: cannot start; [cause]: Error: ECONNREFUSED
//   Node.js v22.1.0

import { shortenError } from '../base/error-text.ts';
import { redact } from '../base/secrets/secrets.ts';
import { joinMessage, maxMessageLines, readCrashReports } from '../checker/health/crash-reports.ts';
import { pythonLink } from '../checker/health/stack-formats.ts';
import { readStackTraces, type StackTrace } from '../checker/health/stack-traces.ts';

/** The end of a program's output. */
export interface LastOutput {
  /** See `lastLines`. */
  readonly output: string;
  /** The type and top frames of the error that ended it, if that has a stack trace. */
  readonly stack?: string;
  /** The file and line of the top frame. */
  readonly source?: string;
}

export function lastOutputOf(unredacted: string): LastOutput {
  const output = lastLines(unredacted);
  const { stack, source } = fatalTrace(redact(unredacted)) ?? {};
  return stack === undefined || source === undefined ? { output } : { output, stack, source };
}

/**
 * Returns the stack trace that explains the end of the output. Programs also print the errors that
 * they handle, so it must be the very end, or be logged as an error shortly before it.
 */
function fatalTrace(output: string): StackTrace | undefined {
  const lines = output.split(/\r?\n/);
  const traces = readStackTraces(lines);
  const report = reportedCause(output);
  if (report !== null) {
    return traces.findLast(({ text }) => report.includes(text.slice(0, quotedLength)));
  }
  const linesAfter = ({ lastLine }: StackTrace): number => withoutNoise(lines.slice(lastLine)).length;
  const final = traces.slice(-1).find((trace) => linesAfter(trace) === 0);
  if (final !== undefined && !warningLevel.test(final.introduction)) {
    return final;
  }
  const logged = traces.findLast(({ introduction }) => errorLevel.test(introduction));
  return logged !== undefined && linesAfter(logged) < maxLinesSinceError ? logged : final;
}

/** A crash report lacks the middle of a long line, but has at least this many characters. */
const quotedLength = 60;

/**
 * Returns the last lines of a program's output, omitting stack traces and boilerplate exit
 * messages, which do not explain what went wrong. If the output ends with a crash, the last line of
 * the result is its cause.
 */
export function lastLines(unredacted: string): string {
  // A secret would no longer be recognized once its line is truncated.
  const output = redact(unredacted).replaceAll(stackField, '');
  const lines = withoutNoise(output.split(/\r?\n/));

  // Show the last error in full if it is near the end. Short output without an error is also shown
  // in full.
  const linesSinceError = lines.length - lines.findLastIndex((line) => errorLine.test(line));
  const shownCount = linesSinceError <= maxLinesSinceError ? Math.max(minLines, linesSinceError) : minLines;
  const shown = lines.slice(-shownCount);

  const cause = reportedCause(output) ?? lastException(lines) ?? loggedErrors(lines);
  return (cause === null || cause === shown.at(-1) ? shown : [...shown, cause]).join('\n');
}

/** If more lines than this follow an error, assume that it did not end the program. */
const maxLinesSinceError = 15;
const minLines = 5;

function withoutNoise(lines: readonly string[]): string[] {
  return lines.filter((line) => line.trim() !== '' && !noiseLines.some((noise) => noise.test(line)));
}

/**
 * Returns the crash report that explains the end of the output, or null if none does. A fatal one
 * may be far from the end, because a signal handler can print any amount after it.
 */
export function reportedCause(output: string): string | null {
  const lines = output.split(/\r?\n/);
  const all = readCrashReports(lines);
  const candidates = [all.findLast(({ report }) => !report.format.isSignal), all.at(-1)];
  for (const { report, endIndex } of candidates.filter((each) => each !== undefined)) {
    const { format } = report;
    const later = withoutNoise(lines.slice(endIndex + 1)).filter((line) => !detailLine.test(line));
    const hasGoneOn = later.length >= maxLinesSinceError && (format.isSurvivable || lastException(later) !== null);
    if (!hasGoneOn) {
      // Other threads fail when they find the first one gone, so that one is the cause.
      return format.isSurvivable ? all.find((each) => each.report.format === format)!.report.text : report.text;
    }
  }
  return null;
}

/**
 * Returns the last error, with the errors that it is chained to, as one line. Returns null if no
 * error is near the end.
 */
function lastException(allLines: readonly string[]): string | null {
  const lines = allLines.filter((line) => !detailLine.test(line));
  const lineAt = (index: number): string => lines[index] ?? '';
  // In Python, the line that names the error belongs to the traceback before it.
  const starts = [...lines.keys()].filter(
    (index) => errorStarts.some((start) => start.test(lineAt(index))) && !traceback.test(lineAt(index - 1)),
  );
  const lastStart = starts.at(-1);
  if (lastStart === undefined || lines.length - lastStart > maxLinesSinceError) {
    return null;
  }

  // The last error may be the end of a chain of causes. Go back to where the chain begins.
  const chainStart =
    starts.findLast((index) => !nestedError.test(lineAt(index)) && !pythonLink.test(lineAt(index - 1))) ?? lastStart;

  // The very last line is always kept, because the program may have handled the error and exited
  // for another reason. Routine log entries before it are no part of the message.
  const isInMessage = (index: number): boolean =>
    starts.includes(index) || (index < lastStart + maxMessageLines && !routineLevel.test(lineAt(index)));
  const belongsToLastChain = (index: number): boolean =>
    index >= chainStart && (isInMessage(index) || index === lines.length - 1);

  const parts = lines.filter(
    (line, index) => belongsToLastChain(index) && !traceback.test(line) && !pythonLink.test(line),
  );
  return joinMessage(parts) || null;
}

/**
 * How many of the last lines are searched for logged errors. A server that gives up logs its errors
 * first, and may then log many lines while it shuts down.
 */
const maxShutdownLines = 80;
const errorLevel = /\b(ERROR|FATAL|PANIC|CRITICAL)\b|\[(error|crit|emerg)\]|level"?[=:]"?(error|fatal|panic)/;
const warningLevel = /\bWARN(ING)?\b/;
const routineLevel = /\b(INFO|DEBUG|LOG)\b|\[(Note|System|info|notice)\]|level"?[=:]"?(info|debug)/;

/**
 * Returns the last lines that were logged as errors, as one line and without their timestamps.
 * Returns null if no error was logged shortly before the last line.
 */
function loggedErrors(lines: readonly string[]): string | null {
  const last = lines.at(-1) ?? '';
  const earlier = lines
    .slice(-maxShutdownLines, -1)
    .filter((line) => errorLevel.test(line) && !routineLevel.test(line));
  if (earlier.length === 0) {
    return null;
  }
  // Also quote the last line, unless it is routine: the program may have handled the earlier
  // errors, and exited for the reason given there.
  const quoted = routineLevel.test(last) ? earlier : [...earlier, last];
  const messages = quoted.map((line) => shortenError(line.replace(/^\d{4}[-/][\d\s/:.,TZ+-]+\s/, '')));
  return [...new Set(messages)].slice(-maxMessageLines).join('; ');
}

/**
 * Matches the first line of an error message. Details may follow on later lines, for example when
 * Node.js cannot find a module.
 */
const errorLine = /^\[?[\w.]*(Error|Exception)\b/;

const traceback = /^Traceback \(/;
const nestedError = /^(Caused by|\s+\[cause\]): /;
/** Node.js and Go also end in these ways when the cause is outside them, as with a SIGQUIT. */
const abortLine = /^(FATAL ERROR|SIG[A-Z]+): /;

/** The first lines of errors that prove no crash, but explain one that follows at once. */
const errorStarts = [abortLine, traceback, nestedError, errorLine];

/**
 * Matches the indented details of an error, such as source lines and properties, but not a nested
 * error.
 */
const detailLine = /^\s+(?!\s|\[cause\]: )|^[}\]]$/;

/** Matches a Go stack trace that is a field of a JSON log entry, as zap writes it. */
const stackField = /,\s?"stack\w*":\s?"[^"\s\\]+\\n\\t[^"\n]*\.(go|s):\d+"/g;

/** The lines of stack traces, and what runtimes print after them. */
const noiseLines = [
  // Node.js and Java
  /^\s+at /,
  /^\s+\.\.\. \d+ more/,
  /^Node\.js v\d/,

  // Go
  /^goroutine \d+ .*\[/,
  /^\S+\((\)|0x|\{|\.\.\.).*\)?$/, // A call: main.serve(0xc000012345)
  /^\t\S+\.(go|s):\d+/, // Its source line
  /^created by /,
  /^exit status \d+$/,
  /^PC=0x/,
  /^\w{2,6} +0x[\da-f]+$/, // A register

  // C and C++, in the format of gdb
  /^#\d+ +0x[\da-f]+ in /,

  // Rust
  /^stack backtrace:/,
  /^ +\d+: /, // A numbered frame
  /^note: .*`RUST_BACKTRACE/,
];

/**
 * Returns the last line that matches `pattern`, up to 80 characters after the match, or null if
 * there is none.
 */
export function lastMatch(text: string, pattern: RegExp): string | null {
  const match = pattern.exec(text.split('\n').findLast((line) => pattern.test(line)) ?? '');
  return match === null ? null : match.input.slice(0, match.index + match[0].length + 80);
}
