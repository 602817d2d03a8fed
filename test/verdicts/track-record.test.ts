import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { recordOf, writeRecords } from '../runner/many/records.ts';
import { signatureOf, storedManifest } from '../runner/nightly/report/fixtures.ts';
import { writeSuite } from './fixtures.ts';

const load = (path: string) => import(join(import.meta.dirname, 'track-record', path));
const { matchNightly } = await load('match.mjs');
const { rows } = await load('libraries/rows.mjs');

/** Matches a nightly run with one invalid run, in which n1 stays behind. */
function match(changedFiles: Record<string, unknown>) {
  const startedAt = '2027-01-01T00:00:00Z';
  const run = recordOf('a', {
    valid: false,
    signatures: [signatureOf('stall')],
    folder: 'run',
    startedAt: '2027-01-01T00:05:00Z',
    seconds: 61,
  });
  const files = {
    'ledger.json': { nights: [{ id: 'a' }] },
    'a/manifest.json': manifest,
    'a/summary.json': { id: 'a', commit: null, startedAt, endedAt: startedAt, tests: [], accept: [], failures: [] },
    'a/run/results.json': { anomalies: [{ kind: 'not-converged', sentence: 'n1 is behind.', nodes: ['n1'] }] },
    'a/run/nodes/n1/stderr.log': '',
    ...changedFiles,
  };
  const folder = writeSuite('');
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), `${JSON.stringify(content)}\n`);
  }
  // As in a swarm, a second run that failed alike was not stored.
  writeRecords({ folder: join(folder, 'a'), records: [run, { ...run, index: 1, folder: null }] });
  return matchNightly(folder, { version: '1.0', rows });
}

const manifest = { ...storedManifest, command: 'raft-chaos nightly --option version=1.0' };
const rejectedSnapshot = 'Installed remote snapshot, previous log term mis-match. ';

it.each([
  [rejectedSnapshot.repeat(3), 'A follower with stale entries installs snapshots for ever'],
  ['interrupted by retry installling request', 'A retried snapshot request blocks the follower'],
])('credits a stall only to the bug that the log of its node shows: %s', (log, title) => {
  expect(match({ 'a/run/nodes/n1/stderr.log': log }).finds).toEqual({
    [title]: {
      minute: 7,
      scenario: 'standard',
      workload: 'set',
      seed: 1,
      command: 'raft-chaos run --seed 1',
      evidence: 'n1 is behind.',
    },
  });
  expect(match({ 'a/run/nodes/n2/stderr.log': log }).unmatched).toHaveLength(1);
});

it.each([
  ['unfinished', { 'a/manifest.json': { ...manifest, isFinished: false } }],
  ['version 2.0', { 'a/manifest.json': { ...manifest, command: 'raft-chaos nightly --option version=2.0' } }],
  ['has 2', { 'ledger.json': { nights: [{ id: 'a' }, { id: 'b' }] } }],
])('refuses a nightly run that would give a wrong result: %s', (problem, files) => {
  expect(() => match(files)).toThrow(problem);
});

it('does not measure a first result again', async () => {
  const { default: suite } = await load('suite.mjs');
  const first = suite.cases.find(({ name }: { name: string }) => name === 'first/hashicorp-raft-1.7.3');
  // The suite would refuse this folder if it read it.
  expect(suite.run(first, 1, writeSuite(''))).toHaveProperty('valid');
});
