import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import type { Results } from '../../src/checker/verdict.ts';
import { needsDocker } from '../support/needs.ts';
import { run, runInProcess, withDirectory } from './command-line.ts';
import { leftoversIn } from './engine-leftovers.ts';

describe.skipIf(!(await needsDocker()))('raft-chaos run on Docker', () => {
  it('partitions, pauses and kills nodes, finds the run valid and stores all its files', async () => {
    await withDirectory(async (runs) => {
      const args = [
        'run',
        ...['--nemesis', 'partition:at=1:for=2,pause:at=4:for=1,kill:at=6:for=1'],
        ...['--time-limit', '8', '--nodes', '3', '--seed', '7', '--runs-dir', runs],
      ];
      const { status, stdout, stderr } = await run([...args, '--json']);
      const results = JSON.parse(stdout) as Results & { folder: string };
      expect(results.valid, `${results.summary}\n${stderr}`).toBe(true);
      expect(results.checkers['protocol']?.reason).toMatch(
        /^the traces of 3 nodes show no violation of a Raft safety invariant/,
      );
      expect(status).toBe(0);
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
        expect(readFileSync(join(latest, 'nodes', node, 'trace.jsonl'), 'utf8')).toContain('"event":"receive"');
      }
      expect(leftoversIn(results.folder)).toEqual([]);
      const checked = await runInProcess(['check', latest]);
      expect(checked.status).toBe(0);
    });
  });
});
