// Summarizes a stack trace that a program has logged, whichever logger has formatted it.

/** The start of a stack frame, also inside a line of JSON. */
export const frameStart = /(?:\n|\\n) +at /;

/**
 * Matches an error's name and the first line of its message, such as `TypeError: bad key`. If that
 * line ends in a colon, the match includes the next line too.
 */
const firstLine = /\b(?:\w*(?:Error|Exception)|error)(?: \[\w+\])?(?=: )(?:.*: *\n\s*)*.*/;
/** A cause, as `util.inspect` and pino print it. */
const causeLine = /^\s*(?:\[cause\]|cause|caused by): (\w*(?:error|exception)\b.*)/gim;

/** The error's first line, followed by that of its innermost cause. */
export function summarizeTrace(trace: string): string {
  // Take the text before the first frame. In a JSON log, drop everything up to `"stack": "`.
  const heading = trace.split(frameStart)[0]!.replace(/^.*"stack":\s*"/s, '');
  // If no error name is found, the line before the first frame is used, without any JSON key.
  const lastLine = heading.trimEnd().split('\n').at(-1)!;
  const error = (firstLine.exec(heading)?.[0] ?? lastLine.replace(/^.*":\s*"/, '')).replaceAll(/\s*\n\s*/g, ' ').trim();
  const cause = [...trace.matchAll(causeLine)].at(-1)?.[1];
  return cause === undefined ? error : `${error}, caused by ${cause}`;
}
