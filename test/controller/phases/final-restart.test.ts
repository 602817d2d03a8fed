import { describe, expect, it } from 'vitest';
import { notTried } from '../../../src/checker/health/fault-coverage.ts';
import { atEachFinalState } from '../../../src/checker/health/final-restart.ts';
import { watchSnapshots } from '../../../src/controller/monitors/role-monitor.ts';
import { finalPowerCutOf, survivesFullRestart } from '../../../src/controller/scenarios/allowed-faults.ts';
import { simulateRun } from '../../../src/controller/simulation.ts';
import { loadSystem } from '../../../src/controller/spec/user-module.ts';
import type { Operation } from '../../../src/history/operation.ts';
import { parseNemesis } from '../../../src/nemesis/spec.ts';
import { runInProcess, withDirectory } from '../../cli/command-line.ts';
import { specOf } from '../../support/spec.ts';

const runJournal = (style: string, more = '') =>
  withDirectory(async (directory) => {
    const args = `run --system test/verdicts/accuracy/systems/journal.mjs --option style=${style} --backend sim --seed 1 --nemesis none --time-limit 2 --rate 30 ${more}`;
    return runInProcess([...args.trim().split(' '), '--runs-dir', directory]);
  });

describe('the final restart', () => {
  it.each([
    ['ok-plain', '', 0, /✓ recovery .*final restart/],
    ['bad-skipped', '', 1, /lost: After the final restart: .*`survives`/s],
    ['ok-graceful', '', 0, /✓ recovery .*final restart/s],
    ['bad-flush-at-exit', '', 1, /lost: After the final restart: /],
    ['bad-unreadable', '', 1, /node-crash: After the final restart: /],
    ['bad-skipped', '--final-restart none', 0, /VALID/],
  ])('checks the journal %s %s', { tags: 'integration' }, async (style, more, status, output) => {
    expect(await runJournal(style, more)).toMatchObject({ status, stdout: expect.stringMatching(output) });
  });

  it.each([
    [undefined, undefined, true],
    [undefined, ['partition'], false],
    [undefined, [], false],
    [undefined, ['kill:every=2:for=1'], true],
    [undefined, ['kill:at=2'], false],
    [['kill'], ['partition'], true],
    [['power'], undefined, true],
    [['kill:target=one'], undefined, false],
    [['kill:target=all:signal=term'], undefined, false],
    [['pause'], ['kill'], false],
  ])('follows survives %j and the nemeses %j', (survives, chosen, expected) => {
    const system = { name: 'any', port: 1, clients: {}, ...(survives && { survives }) };
    expect(survivesFullRestart({ system, options: {}, nodeCount: 3 }, chosen?.map(parseNemesis))).toBe(expected);
  });

  it.each([
    ['restarted-registers', '--workload rw-register:keys=1', /^INVALID.*After the final restart/s],
    ['restarted-registers', '--option style=bad-reads', /^INVALID.*After the final restart: txn still failed/s],
    ['restarted-queue', '--option style=bad-forgets', /^VALID.*not tested: +loss of elements/s],
    ['restarted-queue', '--nemesis kill:target=all --time-limit 20', /^INVALID.*lost/s],
    ['restarted-queue', '--option style=ok-redelivers', /^VALID/],
    ['restarted-queue', '--option style=bad-redelivers', /duplicated: After the final restart/],
    ['terse-leader', '--final-restart all', /^VALID.*only\s+with\s+NotLeader/s],
    ['no-status', '--final-restart all', /^VALID/],
    ['no-status', '--nemesis partition:case=rival-logs --time-limit 20', /^VALID.*hard cases: \d of 1 /s],
  ])('checks %s %s', { tags: 'integration' }, async (system, more, output) => {
    const nemesis = more.includes('--nemesis') ? '' : ' --nemesis none';
    const limit = more.includes('--time-limit') ? '' : ' --time-limit 1';
    const args = `run --system test/support/${system}.mjs --backend sim --seed 1 --rate 20 --recovery-timeout 3 ${more}${nemesis}${limit}`;
    const { stdout, stderr } = await withDirectory((directory) =>
      runInProcess([...args.split(' '), '--runs-dir', directory]),
    );
    expect(stdout || stderr).toMatch(output);
  });

  it('does not hide an anomaly that the restart repaired', () => {
    const invalid = { valid: false, reason: '', anomalies: [{ kind: 'lost', sentence: 'Lost.', operations: [] }] };
    const checker = atEachFinalState(
      (history) => (history.length === 0 ? invalid : { valid: true, reason: '', anomalies: [] }),
      false,
    );
    expect(checker([{ index: 0, type: 'invoke', process: 'nemesis', f: 'final-restart' }])).toEqual(invalid);
  });
});

describe('the final power cut', () => {
  it('loses the writes just before it', { tags: 'integration' }, async () => {
    const system = await loadSystem('test/verdicts/accuracy/systems/durable-journal.mjs');
    const systemOptions = { style: 'bad-idle-sync' };
    const spec = specOf({ backend: 'sim', system, systemOptions, timeLimitMs: 3000, rate: 30 }, 1);
    // The quiet time lets the journal sync all earlier writes.
    const { results } = await simulateRun({ ...spec, quietTimeMs: 3000 }, { system: system.definition });
    expect(results.anomalies[0]).toMatchObject({
      kind: 'lost',
      sentence: expect.stringMatching(/^After the final restart: .*lost their power/),
    });
  });

  it.each([
    ['ok-synced', '', /^VALID.*final\s+power\s+cut/s],
    ['bad-idle-sync', '--nemesis none', /^VALID.*final\s+restart/s],
    ['bad-idle-sync', '--final-restart none', /^VALID/],
  ])('checks the journal %s %s', { tags: 'integration' }, async (style, more, output) => {
    const args = `run --system test/verdicts/accuracy/systems/durable-journal.mjs --option style=${style} --backend sim --seed 1 --time-limit 3 --rate 30 ${more}`;
    const { stdout, stderr } = await withDirectory((directory) =>
      runInProcess([...args.trim().split(' '), '--runs-dir', directory]),
    );
    expect(stdout || stderr).toMatch(output);
  });

  it.each([
    [['power'], 'power:target=one', 'data'],
    [['power'], 'power:files=all', 'all'],
    [['power'], 'kill', undefined],
    [['kill', 'power:target=one'], 'power', undefined],
    [undefined, 'power', 'data'],
    [undefined, 'power:target=one', undefined],
  ])('follows survives %j and the nemesis %s', (survives, nemesis, files) => {
    const system = { name: 'any', port: 1, clients: {}, ...(survives && { survives }) };
    expect(finalPowerCutOf({ system, options: {}, nodeCount: 3 }, [parseNemesis(nemesis)]).finalPowerCut).toBe(files);
  });
});

describe('what a run did not try', () => {
  /** Each poll has a node, and unless that is silent its `lastIndex` and `snapshotIndex`. */
  it.each([
    ['', ['snapshots, as far as is known']],
    ['n1 9 0,n2 9 0', ['snapshot', 'catch-up by snapshot']],
    ['n2 9 0,n1 20 15,n2 21 15', ['catch-up by snapshot']],
    ['n2 9 0,n1 20 15,n2,n2 21 0,n2 30 25', ['catch-up by snapshot']],
    ['n2 9 0,n1 20 15,n2,n2 21 15', []],
  ])('follows from the polls "%s"', (polls, expected) => {
    const history: Operation[] = ['n1', 'n2'].map((node, index) => ({
      ...({ index, type: 'info', process: 'nemesis', f: 'node-role' } as const),
      value: { node, role: 'leader', term: index + 1 },
    }));
    const observe = watchSnapshots((operation) => void history.push({ ...operation, index: history.length }));
    for (const [node = '', last, snapshot] of polls.split(',').map((poll) => poll.split(' '))) {
      observe(node, last === undefined ? null : { lastIndex: Number(last), snapshotIndex: Number(snapshot) });
    }
    const others = ['a final restart of all nodes'];
    expect(notTried(history, 'none').map(({ line }) => line.split(':')[0])).toEqual([...expected, ...others]);
  });
});
