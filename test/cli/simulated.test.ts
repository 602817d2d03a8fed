// @module-tag integration

import { cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Results } from '../../src/checker/verdict.ts';
import { describeSpeed } from '../../src/cli/print-results.ts';
import type { TestRecord } from '../../src/controller/store/run-folder.ts';
import { nodeNemesisKinds } from '../../src/nemesis/spec.ts';
import {
  parseSummary,
  planOf,
  readRecords,
  recordOf,
  sizeOfStored,
  summaryOf,
  testOf,
} from '../runner/many/records.ts';
import { run, runInProcess, start, withDirectory } from './command-line.ts';

const noEngine = { DOCKER_HOST: 'unix:///no/engine.sock' };

describe('raft-chaos run without an engine', () => {
  it('falls back to the simulator, logs that, and stores the same files as a Docker run', async () => {
    await withDirectory(async (runs) => {
      const args = [
        'run',
        '--nemesis',
        'partition',
        '--time-limit',
        '3',
        '--rate',
        '20',
        '--seed',
        '3',
        '--runs-dir',
        runs,
      ];
      const { status, stdout, stderr } = await run(args, noEngine);
      expect(stderr).toContain('falling back to the simulator: cannot connect to the Docker engine');
      expect(stdout).toMatch(/^VALID.*\s+\(simulated\)\n/);
      expect(stderr).toContain('simulated nodes');
      expect(status).toBe(0);
      const latest = join(runs, 'latest');
      for (const file of ['test.json', 'history.jsonl', 'results.json', 'report.html', 'junit.xml', 'summary.md']) {
        expect(existsSync(join(latest, file)), file).toBe(true);
      }
      expect(readFileSync(join(latest, 'summary.md'), 'utf8')).toMatch(/^## .*simulated/);
      expect(readFileSync(join(latest, 'junit.xml'), 'utf8')).toContain('name="run (simulated)"');
      expect(readFileSync(join(latest, 'nodes', 'n3', 'trace.jsonl'), 'utf8')).toContain('"event":"receive"');
      expect(readFileSync(join(latest, 'nodes', 'n3', 'stdout.log'), 'utf8')).toContain('is ready');
      expect((await runInProcess(['check', latest])).status).toBe(0);
    });
  });

  it('fails before starting if Docker cannot inject a fault, and suggests a remedy', async () => {
    await withDirectory(async (runs) => {
      const args = ['run', '--backend', 'docker', '--nemesis', 'kill,restart:addresses=new', '--runs-dir', runs];
      const { status, stderr } = await runInProcess(args, noEngine);
      expect(stderr).toContain('the docker backend cannot inject: restart:addresses=new');
      expect(stderr).toContain('--backend sim');
      expect(status).toBe(255);
      expect(readdirSync(runs, { recursive: true }).filter((name) => String(name).endsWith('.json'))).toEqual([]);
    });
  });

  it('injects every kind of fault with evidence, and prints a command that reproduces the run', {
    tags: 'slow',
  }, async () => {
    await withDirectory(async (runs) => {
      const nemeses = nodeNemesisKinds.map(({ name }) => `${name}:every=6:for=3`).join(',');
      const args = [
        'run',
        '--backend',
        'sim',
        '--nemesis',
        nemeses,
        '--time-limit',
        '10',
        '--rate',
        '20',
        '--seed',
        '1',
      ];
      const { status, stdout, stderr } = await runInProcess([...args, '--runs-dir', runs, '--json']);
      const results = JSON.parse(stdout) as RunJson;
      expect(status, `${results.summary}\n${stderr}`).toBe(0);
      // With so many overlapping faults, some have no effect. Other tests check the effect of
      // each kind.
      for (const { name } of nodeNemesisKinds) {
        const faults = results.faults.filter((fault) => fault.nemesis === name);
        expect(faults.length, name).toBeGreaterThan(0);
        for (const { evidence } of faults) {
          expect(evidence.length, name).toBeGreaterThan(0);
        }
      }
      const { command } = JSON.parse(readFileSync(join(results.folder, 'test.json'), 'utf8')) as TestRecord;
      const rerun = await runInProcess([...command.split(' ').slice(1), '--runs-dir', runs, '--json']);
      expect((JSON.parse(rerun.stdout) as RunJson).historySha256).toBe(results.historySha256);
    });
  });
});

describe('raft-chaos run --backend sim --seeds', () => {
  it('takes its speed from the end of the last run, which excludes shrinking', () => {
    const summary = summaryOf([recordOf('a', { seconds: 2 })], planOf([testOf('a', { backend: 'sim' })]));
    expect(describeSpeed(summary)).toBe('simulated in 2 s, at 30 runs a minute');
  });

  it('rejects incompatible options before the first run', async () => {
    const args = ['run', '--backend', 'sim', '--seeds', '50', '--nemesis', 'partition', '--nodes', '1'];
    const { status, stderr } = await runInProcess(args);
    expect(stderr).toContain('needs more than one node');
    expect(status).toBe(254);
  });

  it('runs a swarm, and stores no valid runs', { tags: 'slow' }, async () => {
    await withDirectory(async (runs) => {
      const args = ['run', '--backend', 'sim', '--seeds', '4', '--seed', '549', '--time-limit', '2', ...light];
      const { status, stdout, stderr } = await runInProcess([...args, '--runs-dir', runs]);
      expect(stdout, stderr).toMatch(/4 of 4 runs: 4 valid; .* runs? a minute/);
      expect(stdout).toContain('determinism, by repeating 1 run');
      expect(stdout).toMatch(/tested: .*workload/);
      expect(stdout).not.toContain('errors:');
      expect(status).toBe(0);
      expect(stderr).toContain('seeds from 549');
      expect(readdirSync(runs)).toEqual(['seeds']);
    });
  });

  it('finds a planted bug, stores the run, shrinks it, and replays both exactly', { tags: 'slow' }, async () => {
    await withDirectory(async (runs) => {
      const args = ['run', '--backend', 'sim', '--seeds', '200', '--seed', '1', '--bug', 'lost-ack', '--nodes', '3'];
      const nemesis = 'partition:shape=isolate-leader:every=2:for=1.5';
      const faultArgs = ['--nemesis', nemesis, '--time-limit', '4', '--shrink', '90', '--runs-dir', runs, '--json'];
      const startMs = Date.now();
      const { status, stdout, stderr } = await runInProcess([...args, ...faultArgs, ...light]);
      expect(status, stderr).toBe(1);
      const { folder, inconclusive, stored, shrunk } = parseSummary(stdout);
      expect(readRecords(folder).length).toBeLessThan(200);
      expect(inconclusive.filter(({ code }) => code !== 'no-verdict')).toEqual([]);
      const [from, to] = [sizeOfStored(stored), sizeOfStored(shrunk)];
      expect(to.faults).toBeLessThanOrEqual(3);
      // The budget is wall-clock time, so on a busy machine it may end the search early.
      const isMinimal = Date.now() - startMs < 90_000;
      expect(to.operations).toBeLessThanOrEqual(isMinimal ? 20 : from.operations - 1);
      for (const entry of [stored, shrunk]) {
        const replayed = await runInProcess(['replay', entry, '--runs-dir', runs]);
        expect(replayed.stdout).toContain('1 of 1 had the same history');
        expect(replayed.status).toBe(1);
      }
    });
  });

  it('counts failures instead of stopping with --keep-going', { tags: 'slow' }, async () => {
    await withDirectory(async (runs) => {
      const args = [
        'run',
        '--backend',
        'sim',
        '--seeds',
        '2',
        '--seed',
        '1',
        '--bug',
        'lost-ack',
        '--keep-going',
        '--shrink',
        '0',
      ];
      const nemesis = ['--nemesis', 'partition:shape=isolate-leader:every=4:for=2'];
      const { status, stdout } = await runInProcess([
        ...[...args, ...nemesis, ...light],
        ...['--nodes', '3', '--time-limit', '5', '--runs-dir', runs],
      ]);
      const [, invalid] = /2 of 2 runs: (\d+) invalid/.exec(stdout) ?? [];
      expect(Number(invalid)).toBeGreaterThan(1);
      expect(stdout).toContain('run 1, with seed 1');
      expect(JSON.parse(readFileSync(join(runs, 'latest/test.json'), 'utf8'))).toMatchObject({ options: { seed: 1 } });
      expect(stdout).toMatch(/^ {2}INVALID {2}seed \d+ .*\n( .*\n)*\nINVALID /m);
      expect(stdout).toMatch(/reproduce: +raft-chaos run .*--backend sim .*--nodes 3.*\n {2}report: .*\n$/);
      expect(status).toBe(1);
    });
  });
});

describe('raft-chaos replay', () => {
  let original = '';
  beforeAll(async () => {
    original = mkdtempSync(join(tmpdir(), 'raft-chaos-test-'));
    const short = ['run', '--backend', 'sim', '--time-limit', '2', '--rate', '20', '--nemesis', 'none', '--seed', '4'];
    expect((await runInProcess([...short, '--runs-dir', original])).status).toBe(0);
  });
  afterAll(() => rmSync(original, { recursive: true, force: true }));

  /** Copies a short run, and edits its `test.json`. */
  function copyRun(runs: string, change: (test: MutableTestRecord) => void): string {
    const folder = join(runs, 'original');
    cpSync(join(original, 'latest'), folder, { recursive: true, dereference: true });
    const path = join(folder, 'test.json');
    const test = JSON.parse(readFileSync(path, 'utf8')) as MutableTestRecord;
    change(test);
    writeFileSync(path, JSON.stringify(test));
    return folder;
  }

  interface MutableTestRecord {
    options: { [option: string]: unknown };
    versions: { [part: string]: string };
    ending?: { historySha256: string; interrupted: boolean };
  }

  it('reports the first line at which a replay diverges', async () => {
    await withDirectory(async (runs) => {
      // A code change or nondeterminism would cause such a difference.
      const folder = copyRun(runs, (test) => delete test.ending);
      const path = join(folder, 'history.jsonl');
      const lines = readFileSync(path, 'utf8').split('\n');
      lines[9] += ' ';
      writeFileSync(path, lines.join('\n'));
      const { status, stderr } = await runInProcess(['replay', folder, '--runs-dir', runs]);
      expect(stderr).toContain('from line 10 on');
      expect(status).toBe(255);
    });
  });

  /** Makes the run look as if another code version had recorded it, with a different history. */
  function markAsOtherVersion(folder: string): string {
    const path = join(folder, 'test.json');
    const { ending: _, ...test } = JSON.parse(readFileSync(path, 'utf8')) as MutableTestRecord;
    writeFileSync(path, JSON.stringify({ ...test, versions: { ...test.versions, program: 'another' } }));
    const history = join(folder, 'history.jsonl');
    writeFileSync(history, readFileSync(history, 'utf8').trimEnd());
    return folder;
  }

  it('reports that a failure of another code version recurred', async () => {
    await withDirectory(async (runs) => {
      const folder = join(runs, 'stale');
      cpSync(join(import.meta.dirname, '../controller/stored-runs/stale-read'), folder, { recursive: true });
      const { status, stdout } = await runInProcess([
        'replay',
        markAsOtherVersion(folder),
        '--runs-dir',
        runs,
        '--json',
      ]);
      expect(JSON.parse(stdout)).toMatchObject({ identical: 0, codeChanged: true, outcome: 'recurred' });
      expect(status).toBe(1);
    });
  });

  it.each<[string, (history: string) => void]>([
    ['truncated', (history) => writeFileSync(history, readFileSync(history, 'utf8').slice(0, 500))],
    ['removed', (history) => rmSync(history)],
  ])('needs no history, which may be %s', async (_name, damage) => {
    await withDirectory(async (runs) => {
      const folder = copyRun(runs, () => {});
      damage(join(folder, 'history.jsonl'));
      const { status, stdout, stderr } = await runInProcess(['replay', folder, '--runs-dir', runs]);
      expect(stderr).toContain('uses only test.json');
      expect(stdout).toContain('replayed: 1 of 1 had the same history');
      expect(status).toBe(0);
    });
  });

  it('rejects a Docker replay whose history is missing', async () => {
    await withDirectory(async (runs) => {
      const folder = copyRun(runs, (test) => {
        Object.assign(test, { command: 'raft-chaos replay runs/other' });
        Object.assign(test.options, { backend: 'docker', latencyUs: null });
      });
      rmSync(join(folder, 'history.jsonl'));
      const { status, stderr } = await runInProcess(['replay', folder, '--runs-dir', runs]);
      expect(stderr).toContain('The run cannot be replayed');
      expect(status).toBe(254);
    });
  });

  it('warns if the code version differs', async () => {
    await withDirectory(async (runs) => {
      const folder = copyRun(runs, ({ versions }) => {
        versions['program'] = 'another';
      });
      const { status, stdout, stderr } = await runInProcess(['replay', folder, '--runs-dir', runs]);
      expect(stderr).toMatch(/warning: the run was recorded by raft-chaos \S+ \(build another\)/);
      expect(stdout).toContain('replayed: 1 of 1');
      expect(status).toBe(0);
    });
  });

  it.each<[string, (test: MutableTestRecord) => void, string]>([
    ['missing latencies', ({ options }) => delete options['latencyUs'], 'invalid fields: options.latencyUs'],
    [
      'missing timeouts',
      ({ options }) => Object.assign(options['system'] as object, { timing: {} }),
      'invalid fields: options.system',
    ],
    [
      'an unknown nemesis',
      ({ options }) => Object.assign(options, { nemeses: [{ name: 'moth', options: {} }] }),
      'no nemesis "moth"',
    ],
  ])('rejects %s, and starts no run', async (_name, change, problem) => {
    await withDirectory(async (runs) => {
      const folder = copyRun(runs, change);
      const { status, stderr } = await runInProcess(['replay', folder, '--runs-dir', runs]);
      expect(stderr).toContain(problem);
      expect(status).toBe(254);
      expect(readdirSync(runs)).toEqual(['original']);
    });
  });

  it('rejects a folder that is not a run', async () => {
    await withDirectory(async (directory) => {
      const { status, stderr } = await runInProcess(['replay', directory]);
      expect(stderr).toContain('cannot be read');
      expect(status).toBe(254);
    });
  });
});

/** Fixed, since a swarm would draw up to eight times as many operations. */
const light = ['--rate', '50', '--concurrency', '2n'];

interface RunJson extends Results {
  readonly folder: string;
  readonly historySha256: string;
}

describe('a swarm that is interrupted', { tags: 'slow' }, () => {
  it('is not valid, because some runs were skipped', async () => {
    await withDirectory(async (runs) => {
      const args = ['run', '--backend', 'sim', '--seeds', '100000', '--seed', '1', '--time-limit', '2', ...light];
      const running = start([...args, '--runs-dir', runs, '--json']);
      await running.waitForStderr('swarm of 100,000');
      await new Promise((resolve) => setTimeout(resolve, 500));
      running.kill('SIGINT');
      const { status, stdout, stderr } = await running.finished;
      expect(stderr).toContain('stopping gracefully');
      expect(parseSummary(stdout).summary).toMatch(/cut short.* of 100,000 seeds/);
      expect(status).toBe(2);
    });
  });
});
