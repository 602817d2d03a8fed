import { cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { SwarmTally } from '../../src/api/swarm-tally.ts';
import type { Results } from '../../src/checker/verdict.ts';
import { describeCounts } from '../../src/cli/print-progress.ts';
import { specOf } from '../support/spec.ts';
import { run, runInProcess, withDirectory } from './command-line.ts';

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
});

describe('raft-chaos run --backend sim --seeds', () => {
  it('excludes shrinking from the elapsed time', () => {
    vi.useFakeTimers();
    try {
      const tally = new SwarmTally(1, []);
      vi.advanceTimersByTime(2000);
      const options = specOf({ backend: 'sim' }, 1);
      const found = { valid: false, summary: '', anomalies: [], historySha256: '' } as const;
      tally.add({ options, ...found, livenessWindows: 0, virtualNs: 10e9, eventCount: 1, reachedStates: [] });
      vi.advanceTimersByTime(60_000);
      expect(describeCounts(tally.counts())).toContain('10 s simulated in 2 s, 5 times real time');
    } finally {
      vi.useRealTimers();
    }
  });

  it('rejects incompatible options before the first run', async () => {
    const args = ['run', '--backend', 'sim', '--seeds', '50', '--nemesis', 'partition', '--nodes', '1'];
    const { status, stderr } = await runInProcess(args);
    expect(stderr).toContain('needs more than one node');
    expect(status).toBe(254);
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

  it('confirms a fix: a failure of another code version does not recur', async () => {
    await withDirectory(async (runs) => {
      const folder = markAsOtherVersion(copyRun(runs, () => {}));
      const path = join(folder, 'results.json');
      const anomalies = [{ kind: 'stale-read', sentence: 'A read was stale.', operations: [], checker: 'register' }];
      const results = JSON.parse(readFileSync(path, 'utf8')) as Results;
      writeFileSync(path, JSON.stringify({ ...results, valid: false, anomalies }));
      const { status, stdout, stderr } = await runInProcess(['replay', folder, '--runs-dir', runs]);
      expect(stdout, stderr).toContain('the code has changed since the original run: the failure did not recur');
      expect(stdout).toMatch(/^VALID/);
      expect(status).toBe(0);
    });
  });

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
      expect(JSON.parse(stdout)).toMatchObject({ identical: 0, codeChanged: true, reproduced: true });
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
      expect(stderr).toContain('warning: the run was recorded by program another');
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
