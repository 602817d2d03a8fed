import { join } from 'node:path';

export const root = join(import.meta.dirname, '..');

/** The standalone packages, each with one of its exports and the packages that it installs. */
export const parts = [
  { part: 'raft', member: 'Raft', installs: ['@raft-chaos/raft', 'pure-rand'] },
  { part: 'checker', member: 'checkCounter', installs: ['@raft-chaos/checker', 'valibot'] },
];

export const subpaths = [
  ...parts,
  { part: 'model', member: 'raftModel' },
  { part: 'simulator', member: 'memoryWorld' },
];
