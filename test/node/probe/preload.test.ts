// @module-tag slow

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { createRunner, expectUsageError, expectVerdict } from '../../settings/scenario.ts';

const directory = mkdtempSync(join(tmpdir(), 'raft-chaos-test-'));
afterAll(() => rmSync(directory, { recursive: true, force: true }));
const runner = createRunner('sim', directory);

function run(style: string, fields = 'raftLibrary: true', args = '') {
  const program = JSON.stringify(join(import.meta.dirname, 'programs/ids.mjs'));
  return runner.probe(`program: ${program}, nodes: 3, environment: () => ({ STYLE: '${style}' }), ${fields}`, args);
}

describe('a program with raftLibrary', () => {
  it('takes snapshots early, also after it has replaced its Raft', async () => {
    const { file } = await expectVerdict(run('recreated'), true);
    expect(file('nodes/n1/trace.jsonl')).toContain('"boot":2,"event":"snapshot"');
  });

  it('has its replicas compared if its state machine is asynchronous', async () => {
    const args = '--nemesis kill:every=2:for=1 --time-limit 5';
    const { json } = await expectVerdict(run('asynchronous', undefined, args), true);
    expect(json.checkers['replicas']?.valid).toBe(true);
  });

  it('must still say that its port may be open', async () => {
    const { status, stderr } = await run('open-port');
    expect(status).not.toBe(0);
    expect(stderr).toContain('allowUnauthenticated: true');
  });

  it('takes no snapshots if it has disabled them', async () => {
    const { file } = await expectVerdict(run('no-compaction'), true);
    expect(file('nodes/n1/trace.jsonl')).not.toContain('"event":"snapshot"');
  });

  it('takes none early without a state machine', async () => {
    const { file } = await expectVerdict(run('no-state-machine', 'raftLibrary: { digest: false }'), true);
    expect(file('nodes/n1/trace.jsonl')).not.toContain('"event":"snapshot"');
  });

  it("has its leader's own reads checked", async () => {
    const args = '--nemesis partition:every=2:for=1 --nemesis membership:every=2:for=1 --time-limit 8';
    const { file } = await expectVerdict(run('reading', undefined, args), true);
    const traces = ['n1', 'n2', 'n3'].map((node) => file(`nodes/${node}/trace.jsonl`));
    expect(traces.join('')).toMatch(/"event":"read","id":\d+,"index":\d+,"lease":false/);
  });

  it.each(['transfer', 'membership'])('gets the fault %s', async (nemesis) => {
    const args = `--nemesis ${nemesis}:every=2:for=1 --time-limit 5`;
    const { json } = await expectVerdict(run('plain', undefined, args), true);
    expect(json.faults).toContainEqual(expect.objectContaining({ nemesis, effective: true }));
  });

  it('is not kept alive by the probe', async () => {
    const args = '--nemesis kill:signal=term:target=all:every=2:for=1 --time-limit 5';
    const { file } = await expectVerdict(run('plain', undefined, args), true);
    expect(file('nodes/n1/stdout.log')).toContain('exiting');
  });
});

describe('snapshots that differ only in their bytes', () => {
  it('count as diverged by default', async () => {
    const { json } = await expectVerdict(run('signed-snapshots'), false);
    expect(json.anomalies.map(({ kind }) => kind)).toEqual(['diverged']);
    expect(json.anomalies[0]?.sentence).toContain('raftLibrary.digest');
  });

  it.each([
    ['agree by a canonical form', "{ digest: (bytes) => Buffer.from(bytes).toString().split(' ')[0] }", true],
    ['are not compared without a digest', '{ digest: false }', undefined],
    ['agree by the own status', "{ digest: false }, status: async () => ({ applied: { index: 0, digest: '' } })", true],
    ['are undecided if the digest returns nothing', '{ digest: () => {} }, convergenceMs: 1000', 'unknown'],
  ])('%s', async (_, setting, valid) => {
    const { json } = await run('signed-snapshots', `raftLibrary: ${setting}`);
    expect(json.checkers['replicas']?.valid).toBe(valid);
  });
});

describe('raftLibrary refuses', () => {
  it.each([
    ['no-raft', 'has not called `new Raft`'],
    ['two-groups', '/data/raft and /data/other'],
    ['addresses-as-names', 'calls itself n1:7000'],
    ['only-itself', 'lists only n1'],
    ['no-state-machine', 'digest: false'],
    ['worker', '--backend docker'],
  ])('a program of the style %s', (style, message) => expectUsageError(run(style), message));

  it.each([
    ["raftLibrary: 'yes'", 'true or { digest }'],
    ['raftLibrary: { digest: true }', 'raftLibrary.digest'],
    ['raftLibrary: true, observer: {}', 'observer cannot be combined'],
    ['raftLibrary: true, program: undefined, simulate: async () => {}', 'not into simulate'],
    ["raftLibrary: true, image: { compose: 'app', services: ['a'] }", 'already running'],
  ])('%s', (fields, message) => expectUsageError(run('plain', fields), message));
});
