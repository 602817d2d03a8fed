import { readFileSync } from 'node:fs';
import { asChaosError, UsageError } from '../../base/errors.ts';
import type { LogPattern } from '../../checker/health/log-patterns.ts';

/**
 * Reads a JSON array of log patterns, each of the form `{"kind","pattern","except"}`. Throws a
 * UsageError if the file is unreadable or malformed.
 */
export function readLogPatterns(path: string): LogPattern[] {
  try {
    const patterns: unknown = JSON.parse(readFileSync(path, 'utf8'));
    if (Array.isArray(patterns) && patterns.length > 0) {
      return patterns.map(asPattern);
    }
    throw new Error('expected a list of patterns');
  } catch (thrown) {
    throw new UsageError('bad-patterns', asChaosError(thrown, `${path} is not a valid log pattern file`).message, {
      remedy: 'Expected a JSON array such as [{"kind": "crash", "pattern": "^panic:", "except": "recovered"}].',
      cause: thrown,
    });
  }
}

function asPattern(pattern: unknown): LogPattern {
  const { kind, pattern: source, except } = (pattern ?? {}) as Readonly<Record<string, unknown>>;
  if (typeof kind !== 'string' || typeof source !== 'string' || !['string', 'undefined'].includes(typeof except)) {
    throw new Error(`expected {"kind","pattern","except"}, all strings, found ${JSON.stringify(pattern)}`);
  }

  // Compile the expressions now, so that the error for an invalid one names the file.
  for (const expression of [source, except]) {
    if (typeof expression === 'string') {
      new RegExp(expression, 'u');
    }
  }
  return typeof except === 'string' ? { kind, pattern: source, except } : { kind, pattern: source };
}
