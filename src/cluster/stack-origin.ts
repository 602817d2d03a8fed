// Finds the origin of a crash of a node that is written directly for the simulator: the innermost
// frame in the code under test. The user's source maps are not applied here.

import { relative } from 'node:path';
import { packageFolder } from '../base/real/package-folder.ts';
import { parseStack } from '../base/subprocess/call-stack.ts';
import { withSourceFiles } from '../base/subprocess/source-files.ts';
import type { CrashOrigin } from '../checker/health/crashes.ts';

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

function originInStack(stack: string): CrashOrigin | undefined {
  const location = parseStack(withSourceFiles(stack)).find(isSystemCode);
  if (location === undefined) {
    return undefined;
  }
  const folder = [packageFolder, `${process.cwd()}/`].find((each) => location.startsWith(each));
  const path = folder === undefined ? location : relative(folder, location);
  return { source: path.replace(/:\d+$/, '') };
}

function isSystemCode(location: string): boolean {
  return isLibraryCode(location) ?? !/^node:|\/node_modules\//.test(location);
}

/**
 * Whether a location in raft-chaos is code under test: the Raft library, or a program that uses it.
 * Returns undefined for a location elsewhere.
 */
export function isLibraryCode(location: string): boolean | undefined {
  const inPackage = location.startsWith(packageFolder) ? location.slice(packageFolder.length) : '';
  return /^(dist|src)\//.test(inPackage) ? /^\w+\/(raft|node|examples)\//.test(inPackage) : undefined;
}
