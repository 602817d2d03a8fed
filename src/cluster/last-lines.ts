/** Returns the last lines of a program's output, omitting stack traces and boilerplate exit messages, which do not explain what went wrong. */
export function lastLines(output: string): string {
  const lines = output
    .split(/\r?\n/)
    .filter((line) => line.trim() !== '' && !stackFrameLine.test(line) && !exitTrailerLine.test(line));
  const linesSinceError = lines.length - lines.findLastIndex((line) => errorLine.test(line));
  return lines.slice(linesSinceError <= 15 ? -Math.max(5, linesSinceError) : -5).join('\n');
}

/** Matches the first line of an error message. Details may follow on later lines, for example when Node.js cannot find a module. */
const errorLine = /^\[?[\w.]*(Error|Exception)\b/;

/** Matches JavaScript, Java and Go stack trace lines. */
const stackFrameLine = /^\s+(at |\.\.\. \d+ more)|^goroutine \d+ \[|^\S+\((\)|0x|\{|\.\.\.).*\)?$|^\t\S+\.(go|s):\d+/;

/** Matches lines that Node.js, `go run` and Rust print after an error. */
const exitTrailerLine = /^(Node\.js v\d|exit status \d+$|note: run with `RUST_BACKTRACE)/;
