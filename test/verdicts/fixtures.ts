import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { v8Flags } from '../support/v8-flags.ts';

/** Writes a suite into a folder that lasts as long as the test, and returns the folder. */
export function writeSuite(source: string): string {
  const folder = mkdtempSync(join(tmpdir(), 'raft-chaos-verdicts-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, 'suite.mjs'), source);
  return folder;
}

export function runSuite(folder: string, args: readonly string[] = [], env = process.env) {
  const runner = join(import.meta.dirname, 'run.mjs');
  return spawnSync(process.execPath, [...v8Flags, runner, folder, '--runs-dir', folder, ...args], {
    env,
    encoding: 'utf8',
  });
}
