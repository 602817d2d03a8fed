import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import type { Summary } from '../../src/runner/many/summary.ts';
import type { Repository } from '../../src/runner/nightly/github.ts';
import type { Job } from './job.ts';

/** One run of two simulated seconds. */
export const passing = {
  backend: 'sim',
  nodes: 3,
  timeLimit: 2,
  rate: 50,
  nemesis: 'partition:shape=isolate-leader:every=1:for=0.9',
  seed: 5,
};
export const failing = { ...passing, bug: 'lost-ack' };

/** The default budget is short, because shrinking takes up to a quarter of it. */
export function configure({ workspace }: Job, nightly: object): void {
  writeFileSync(join(workspace, 'raft-chaos.config.json'), JSON.stringify({ nightly: { budget: 40, ...nightly } }));
}

export function environmentOf({ api, name }: Repository) {
  return { GITHUB_API_URL: api, GITHUB_REPOSITORY: name };
}

/** Checks that an artifact has a whole report, and returns its record. */
export function uploadedRecord({ storage }: Job, name = 'nightly'): Summary {
  const folder = storage.artifact(name);
  expect(readdirSync(folder)).toEqual(expect.arrayContaining(['index.html', 'summary.md', 'junit.xml']));
  return JSON.parse(readFileSync(join(folder, 'summary.json'), 'utf8')) as Summary;
}
