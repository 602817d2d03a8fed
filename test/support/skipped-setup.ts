import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/**
 * Ends a test run with a list of what this machine lacks. needs.ts runs in other processes, so
 * it lists that in a file.
 */
export default function setup(): (() => void) | undefined {
  // Each project inherits this setup, and only the first one reports.
  if (process.env['RAFT_CHAOS_SKIPPED'] !== undefined) {
    return undefined;
  }
  const folder = mkdtempSync(join(tmpdir(), 'raft-chaos-skipped-'));
  const file = join(folder, 'needs');
  writeFileSync(file, '');
  process.env['RAFT_CHAOS_SKIPPED'] = file;

  return () => {
    const needs = [...new Set(readFileSync(file, 'utf8').split('\n').filter(Boolean))].sort();
    delete process.env['RAFT_CHAOS_SKIPPED'];
    rmSync(folder, { recursive: true });
    if (needs.length > 0) {
      process.stdout.write(`Skipped the tests that need what is missing here:\n${needs.join('\n')}\n`);
    }
  };
}
