import { execFileSync } from 'node:child_process';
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
