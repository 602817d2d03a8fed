import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { Results } from '../../../src/checker/verdict.ts';
import { connectEngine, labelNames } from '../../../src/cluster/docker/engine.ts';
import { eventsOf } from '../../../src/history/events.ts';
import type { DeliveriesValue, Operation } from '../../../src/history/operation.ts';
import { parseSummary } from '../../runner/many/records.ts';
import { lockClean } from '../../support/clean-lock.ts';
import { needsDocker } from '../../support/needs.ts';
import { expectValidUnlessStalled } from '../../support/real-time.ts';
import { run, runInProcess, withDirectory } from '../command-line.ts';
import { leftoversIn } from '../engine-leftovers.ts';

/** Edits a history file so that a follower delivers only half of the log. Returns its name. */
function stopFollowerHalfway(file: string): string {
  const lines = readFileSync(file, 'utf8').trim().split('\n');
  const history = lines.map((line) => JSON.parse(line) as Operation);
  const roles = eventsOf(history, 'node-role').map(({ value }) => value);
  const follower = roles.findLast(({ role }) => role === 'leader')?.node === 'n2' ? 'n3' : 'n2';

  const reads = history
    .filter(({ f, type, node }) => f === 'deliveries' && type === 'ok' && node === follower)
    .map(({ value }) => value as DeliveriesValue);
  const half = Math.floor(reads.at(-1)!.from / 2);
  for (const read of reads) {
    Object.assign(read, { messages: read.messages.filter((_, offset) => read.from + offset <= half) });
  }
  writeFileSync(file, history.map((operation) => `${JSON.stringify(operation)}\n`).join(''));
  return follower;
}

/** Returns a list that gets the labels of each container of testcontainers as it starts. */
async function watchTestcontainers(): Promise<Record<string, string>[]> {
  const { docker } = await connectEngine();
  const events = (await docker.getEvents({ filters: { label: ['org.testcontainers=true'] } })) as Readable;
  onTestFinished(() => void events.destroy());
  const started: Record<string, string>[] = [];
  createInterface({ input: events })
    .on('error', () => undefined)
    .on('line', (line) => {
      const { Action, Actor } = JSON.parse(line);
      if (Action === 'start') {
        started.push(Actor.Attributes);
      }
    });
  return started;
}

describe.skipIf(!(await needsDocker()))('raft-chaos run on Docker', () => {
  // The only Docker test of `npm test`, so it must pass on a machine of any speed.
  it('does the main job: starts nodes with testcontainers, partitions them, checks and reports', async () => {
    const started = await watchTestcontainers();
    await withDirectory(async (runs) => {
      const args = ['run', '--backend', 'docker', '--nemesis', 'partition', '--nodes', '3', '--time-limit', '8'];
      const { status, stdout, stderr } = await run([...args, '--runs-dir', runs, '--json']);
      const results = JSON.parse(stdout) as Results & { folder: string };
      expectValidUnlessStalled(results);
      if (results.valid === true) {
        expect(status, stderr).toBe(0);
        expect(results.faults).toContainEqual(expect.objectContaining({ nemesis: 'partition', effective: true }));
      }
      expect(existsSync(join(results.folder, 'report.html'))).toBe(true);
      expect(await leftoversIn(results.folder)).toEqual([]);

      const { runId } = JSON.parse(readFileSync(join(results.folder, 'test.json'), 'utf8'));
      const containers = started
        .filter((labels) => labels[labelNames.run] === runId)
        .map((labels) => `${labels[labelNames.node]} ${labels[labelNames.role]}`);
      expect(new Set(containers)).toEqual(new Set(['n1', 'n2', 'n3'].flatMap((n) => [`${n} agent`, `${n} node`])));
    });
  });

  it('partitions, pauses and kills nodes, finds the run valid and stores all its files', {
    tags: 'integration',
  }, async () => {
    await withDirectory(async (runs) => {
      const args = [
        ...['run', '--workload', 'broadcast:reads=3'],
        ...['--nemesis', 'partition:at=1:for=2,pause:at=4:for=1,kill:at=6:for=1'],
        ...['--time-limit', '8', '--nodes', '3', '--seed', '7', '--runs-dir', runs],
      ];
      const { status, stdout, stderr } = await run([...args, '--json']);
      const results = JSON.parse(stdout) as Results & { folder: string };
      expectValidUnlessStalled(results);
      expect(results.checkers['protocol']?.reason).toMatch(
        /^the traces of 3 nodes show no violation of election-safety, one-vote, election-restriction/,
      );
      expect(status, stderr).toBe(results.valid === true ? 0 : 2);
      expect(results.faults.map(({ nemesis }) => nemesis)).toEqual(['partition', 'pause', 'kill']);
      for (const fault of results.faults) {
        expect(fault.effective, fault.evidence.join('; ')).toBe(true);
      }
      expect(results.faults[0]?.evidence.join(' ')).toMatch(
        /probes: all \d+ cut links are blocked.*packet counters: [1-9]/,
      );
      const latest = join(runs, 'latest');
      for (const file of ['test.json', 'history.jsonl', 'results.json', 'report.html', 'junit.xml', 'summary.md']) {
        expect(existsSync(join(latest, file)), file).toBe(true);
      }
      for (const node of ['n1', 'n3']) {
        expect(readFileSync(join(latest, 'nodes', node, 'stdout.log'), 'utf8')).toContain('is ready');
        expect(existsSync(join(latest, 'nodes', node, 'data'))).toBe(false);
        expect(readFileSync(join(latest, 'nodes', node, 'trace.jsonl'), 'utf8')).toContain('"event":"receive"');
      }
      expect(await leftoversIn(results.folder)).toEqual([]);
      const checked = await runInProcess(['check', latest]);
      expect(checked.status).toBe(status);

      const follower = stopFollowerHalfway(join(latest, 'history.jsonl'));
      const edited = await runInProcess(['check', latest, '--json']);
      expect(JSON.parse(edited.stdout)).toMatchObject({
        valid: false,
        anomalies: [{ kind: 'not-converged', nodes: [follower] }],
        checkers: { recovery: { valid: false } },
      });
    });
  });

  it('keeps a failed cluster running with --keep, until `doctor clean`', { tags: 'slow' }, async () => {
    await withDirectory(async (runs) => {
      await lockClean();
      const args = ['run', '--bug', 'lost-ack', '--nodes', '3', '--time-limit', '15', '--keep', '--runs-dir', runs];
      const { status, stdout, stderr } = await run(args);
      expect(status, stderr).toBe(1);
      const [, address] = /^ {4}n1 {2}(\S+) {2}raft-chaos-\S+-n1$/m.exec(stdout) ?? [];
      const response = await fetch(`http://${address}/status`);
      expect(await response.json()).toMatchObject({ node: 'n1' });
      const folder = join(runs, 'latest');
      expect(await leftoversIn(folder)).not.toEqual([]);
      expect(stdout).toContain('remove the cluster: raft-chaos doctor clean');
      expect((await run(['doctor', 'clean'])).status).toBe(0);
      expect(await leftoversIn(folder)).toEqual([]);
    });
  });

  it('partitions and kills a user-defined system, and finds its keys linearizable', { tags: 'slow' }, async () => {
    await withDirectory(async (runs) => {
      const system = join(import.meta.dirname, '../../../examples/library/redis-kv/system.ts');
      const args = ['run', '--system', system, '--nemesis', 'partition:every=5:for=2,kill:every=5:for=2'];
      const { status, stdout, stderr } = await run([
        ...[...args, '--time-limit', '10', '--seed', '1'],
        ...['--runs-dir', runs, '--json'],
      ]);
      const results = JSON.parse(stdout) as Results & { folder: string };
      expect(results.valid, `${results.summary}\n${stderr}`).toBe(true);
      expect(status).toBe(0);
      expect(new Set(results.faults.map(({ nemesis }) => nemesis)).size).toBe(2);
      for (const fault of results.faults) {
        expect(fault.effective, fault.evidence.join('; ')).toBe(true);
      }
      expect(results.checkers['logs']?.reason).toMatch(/^no crash report .* in \d+ lines of 10 logs$/);
      const history = readFileSync(join(runs, 'latest', 'history.jsonl'), 'utf8');
      for (const f of ['read', 'write', 'cas']) {
        expect(history).toMatch(new RegExp(`"type":"ok".*"f":"${f}"`));
      }
      expect(await leftoversIn(results.folder)).toEqual([]);
    });
  });

  it('finds lost-ack, and shows the message, the operation and the node', { tags: 'slow' }, async () => {
    await withDirectory(async (runs) => {
      const args = ['run', '--bug', 'lost-ack', '--nemesis', 'partition:shape=isolate-leader:every=5:for=3'];
      // Long enough for several partitions, since one alone can miss on a busy machine.
      const { status, stdout } = await run([...args, '--time-limit', '25', '--seed', '1', '--runs-dir', runs]);
      expect(status, stdout).toBe(1);
      expect(stdout).toMatch(/lost: The message "n\d-\d+" was acknowledged by n\d at position \d+ \(operation #\d+\)/);
      expect(readFileSync(join(runs, 'latest', 'report.html'), 'utf8')).toContain('was acknowledged by');
    });
  });

  it('reports the Raft invariant that forgotten-vote violates, before its consequences', { tags: 'slow' }, async () => {
    await withDirectory(async (runs) => {
      const args = [
        'run',
        '--bug',
        'forgotten-vote',
        '--time-limit',
        '30',
        '--seed',
        '1',
        '--runs-dir',
        runs,
        '--json',
      ];
      const { status, stdout, stderr } = await run(args);
      const results = JSON.parse(stdout) as Results;
      expect(status, stderr).toBe(1);
      expect(results.summary).toMatch(/\. n\d [^.]*votes? for n\d in term \d+, /);
      expect(results.checkers['protocol']?.valid).toBe(false);
      expect(readFileSync(join(runs, 'latest', 'report.html'), 'utf8')).toContain('What led to A');
    });
  });

  it('runs once per seed, and combines the verdicts', { tags: 'slow' }, async () => {
    await withDirectory(async (runs) => {
      const args = ['run', '--nodes', '3', '--nemesis', 'none', '--time-limit', '2', '--seeds', '2', '--seed', '5'];
      const { status, stdout } = await run([...args, '--runs-dir', runs, '--json']);
      expect(parseSummary(stdout).tests[0]?.reports).toMatchObject([
        { seed: 5, valid: true },
        { seed: 6, valid: true },
      ]);
      expect(status).toBe(0);
    });
  });
});
