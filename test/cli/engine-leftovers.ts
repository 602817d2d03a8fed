import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { connectEngine } from '../../src/cluster/docker/engine.ts';
import { leftovers } from '../cluster/docker/support.ts';

/** The containers, networks and volumes that still exist of the run in this folder. */
export async function leftoversIn(folder: string): Promise<string[]> {
  const { runId } = JSON.parse(readFileSync(join(folder, 'test.json'), 'utf8')) as { runId: string };
  return leftovers((await connectEngine()).docker, runId);
}
