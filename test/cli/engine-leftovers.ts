import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

/**
 * The containers, networks and volumes of a run that still exist. Filters by label, because other
 * tests share the engine.
 */
export function leftoversOf(runId: string): string[] {
  const filter = ['--filter', `label=raft-chaos.run=${runId}`];
  return [
    execFileSync('docker', ['ps', '-aq', ...filter], { encoding: 'utf8' }),
    execFileSync('docker', ['network', 'ls', '-q', ...filter], { encoding: 'utf8' }),
    execFileSync('docker', ['volume', 'ls', '-q', ...filter], { encoding: 'utf8' }),
  ].filter((list) => list !== '');
}

/** The leftover Docker resources of the run in this folder. */
export function leftoversIn(folder: string): string[] {
  const { runId } = JSON.parse(readFileSync(join(folder, 'test.json'), 'utf8')) as { runId: string };
  return leftoversOf(runId);
}
