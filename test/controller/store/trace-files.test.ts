import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { noteSettings, withSecrets } from '../../../src/base/secrets/secrets.ts';
import { Spool } from '../../../src/cluster/sim/spool.ts';
import { moveRedacted } from '../../../src/controller/store/redacted-files.ts';
import { compressTraces, traceFilesIn } from '../../../src/controller/store/trace-files.ts';
import { withDirectory } from '../../cli/command-line.ts';
import { specOf } from '../../support/spec.ts';

function store(folder: string, name: string, content: string | Buffer): void {
  mkdirSync(join(folder, 'nodes/n1'), { recursive: true });
  writeFileSync(join(folder, 'nodes/n1', name), content);
}

async function linesIn(folder: string): Promise<(string | null)[]> {
  const lines = [];
  for await (const batch of traceFilesIn(folder)('n1')!) {
    lines.push(...(batch ?? [null]));
  }
  return lines;
}

it('compresses a large trace, and marks a gap if that file is cut off', () =>
  withDirectory(async (folder) => {
    store(folder, 'trace.jsonl', `${'x'.repeat(9000)}\n`.repeat(1000));
    await compressTraces(folder);
    expect(readdirSync(join(folder, 'nodes/n1'))).toEqual(['trace.jsonl.gz']);
    expect(await linesIn(folder)).toHaveLength(1000);
    truncateSync(join(folder, 'nodes/n1/trace.jsonl.gz'), 1000);
    expect(await linesIn(folder)).toContain(null);
  }));

it('stops reading a gzip bomb, and marks a gap', () =>
  withDirectory(async (folder) => {
    store(folder, 'trace.jsonl.gz', Buffer.concat(Array(100).fill(gzipSync(`${'x'.repeat(1e6)}\n`))));
    const lines = await linesIn(folder);
    expect(lines.length).toBeLessThan(30);
    expect(lines.at(-1)).toBeNull();
  }));

it('redacts a trace that the simulator has compressed', () =>
  withDirectory(async (folder) => {
    const secret = 'correct-horse-battery';
    const spool = new Spool({ blockChars: 10 });
    const parts = ['{"é":"correct-', 'horse-battery"}\n', '{"b":"second"}\n', '{}'];
    for (const part of parts) {
      spool.append(part);
    }
    expect([...spool.lines()]).toEqual(parts.join('').split('\n'));
    store(join(folder, 'from'), 'trace.jsonl.gz', Buffer.concat([...spool.compressed()]));
    spool.close();
    await withSecrets({ declared: ['secret'], common: [] }, () => {
      noteSettings({ secret });
      return moveRedacted(join(folder, 'from'), folder);
    });
    expect(await linesIn(folder)).toEqual(['{"é":"[redacted]"}', '{"b":"second"}', '{}']);
  }));

it('stores a simulated trace and log that are larger than the heap', { tags: 'integration' }, () =>
  withDirectory(async (folder) => {
    const dist = new URL('../../../dist', import.meta.url);
    const script = `
      import { createSimulation } from '${dist}/controller/simulation.js';
      import { raft } from '${dist}/node/raft.js';
      const simulate = (machine) => {
        for (let line = 0; line < 700; line++) {
          machine.trace.append(JSON.stringify('t'.repeat(1e5)) + '\\n');
          machine.log(JSON.stringify('l'.repeat(1e5)));
        }
        return raft.simulate(machine);
      };
      const spec = ${JSON.stringify(specOf({ backend: 'sim', nodeCount: 1, nemeses: ['kill'] }, 1))};
      const cluster = createSimulation(spec, { system: { ...raft, simulate }, traced: true });
      await cluster.drive(cluster.start());
      await cluster.collect('.');`;
    execFileSync(process.execPath, ['--max-old-space-size=64', '--input-type=module'], { input: script, cwd: folder });
    expect(gunzipSync(readFileSync(join(folder, 'n1/trace.jsonl.gz'))).length).toBeGreaterThan(70e6);
    expect(statSync(join(folder, 'n1/stdout.log')).size).toBeGreaterThan(70e6);
  }),
);
