import { linkSync, mkdirSync, mkdtempSync, rmSync, statSync, symlinkSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { measureUsage } from '../../../src/cluster/agent/usage.ts';

it('adds up anonymous memory and allocated blocks, without links and the trace', async () => {
  const proc = mkdtempSync(join(tmpdir(), 'usage-'));
  onTestFinished(() => rmSync(proc, { recursive: true }));
  expect(await measureUsage([proc])).toEqual({ memoryBytes: null, dataBytes: null });
  writeFileSync(join(proc, 'status'), 'VmRSS:\t 900 kB\nRssAnon:\t 100 kB\n');
  expect(await measureUsage([proc, proc])).toEqual({ memoryBytes: 204_800, dataBytes: null });

  const data = join(proc, 'root/data');
  const sparse = join(data, 'wal/1');
  mkdirSync(join(data, 'wal'), { recursive: true });
  writeFileSync(sparse, 'entry', { flush: true });
  truncateSync(sparse, 1e7);
  linkSync(sparse, join(data, 'wal/checkpoint'));
  symlinkSync(proc, join(data, 'loop'));
  writeFileSync(join(data, 'trace.jsonl'), '{}');
  expect((await measureUsage([proc])).dataBytes).toBe(statSync(sparse).blocks * 512);
});
