import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

export const root = join(import.meta.dirname, '../..');

/** Runs a program and returns what it prints. Its error output goes to ours. */
export function output(program, args, cwd = root) {
  return execFileSync(program, args, { cwd, encoding: 'utf8', stdio: ['ignore', 'pipe', 'inherit'] }).trim();
}

export function git(...args) {
  return output('git', args);
}

/** Runs a benchmark of a checkout, and returns its result. */
export function resultOf(script, args, checkout = root) {
  return JSON.parse(output(process.execPath, [join(checkout, 'bench', script), '--json', ...args], checkout));
}

/** Runs raft-chaos under GNU time, which writes to `folder`. Throws unless it exits with 0. */
export function measureCommand(args, folder) {
  const usageFile = join(folder, 'usage');
  const command = [process.execPath, join(root, 'dist/cli/main.js'), ...args];
  execFileSync('/usr/bin/time', ['-f', '%U %S %M', '-o', usageFile, ...command], { maxBuffer: 1e8, stdio: 'pipe' });
  const [userS, systemS, peakKib] = readFileSync(usageFile, 'utf8').split(' ').map(Number);
  return { cpuS: userS + systemS, peakMb: (1024 * peakKib) / 1e6 };
}
