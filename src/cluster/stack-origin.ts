// Finds the origin of a crash in a Node.js stack trace: the innermost frame in the code under test.
// No source maps are applied here. The stack traces come from nodes in containers, and from nodes
// that are written directly for the simulator.

import { relative } from 'node:path';
import { packageFolder } from '../base/real/package-folder.ts';
import { functionAt, parseStack } from '../base/subprocess/call-stack.ts';
import type { CrashOrigin } from '../checker/health/crashes.ts';
import { lastOutputLine } from '../checker/verdict.ts';

/**
 * Returns the origin of an error. If it has a chain of causes, the root cause's stack is searched
 * first.
 */
export function originOfError(error: Error): CrashOrigin {
  const chain = new Set([error]);
  for (const { cause } of chain) {
    if (cause instanceof Error) {
      chain.add(cause);
    }
  }
  return (
    originInStack(
      [...chain]
        .reverse()
        .map(({ stack }) => stack)
        .join('\n'),
    ) ?? {}
  );
}

/**
 * Returns an origin for each distinct error message in a node's output. If a message repeats, its
 * last stack trace counts.
 */
export function originsInOutput(lines: Iterable<string>): CrashOrigin[] {
  const origins = new Map<string, CrashOrigin>();
  let message = '';
  for (const line of lines) {
    // Stack frames are indented, so any other line may be the message of the frames that follow.
    if (/^\S/.test(line)) {
      message = line;
      continue;
    }
    const origin = originInStack(line);
    const error = lastOutputLine(message)?.slice(0, matchedLength);
    if (origin !== undefined && error) {
      origins.set(error, { ...origin, error });
      message = '';
    }
  }
  return [...origins.values()];
}

/**
 * Messages are cut to this length so that they match the crash in the history, which lacks the
 * middle of a long line.
 */
const matchedLength = 90;

function originInStack(stack: string): CrashOrigin | undefined {
  const location = parseStack(stack).find(isSystemCode);
  if (location === undefined) {
    return undefined;
  }
  const folder = [packageFolder, `${process.cwd()}/`].find((each) => location.startsWith(each));
  const path = folder === undefined ? location : relative(folder, location);
  return { source: path.replace(/:\d+$/, ''), function: functionAt(stack, location) };
}

/**
 * Whether a location is in the code under test. Within raft-chaos itself, that is only the Raft
 * library and the programs that use it.
 */
function isSystemCode(location: string): boolean {
  const inPackage = location.startsWith(packageFolder) ? location.slice(packageFolder.length) : null;
  if (inPackage !== null && /^(dist|src)\//.test(inPackage)) {
    return /^\w+\/(raft|node|examples)\//.test(inPackage);
  }
  // Exclude Node.js, installed packages, and the Raft library's assertion helper, which in a
  // container is outside `packageFolder`.
  return !/^node:|\/node_modules\/|\/dist\/base\/assert\.js:/.test(location);
}
