import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { readResults, readTestRecord } from '../../../src/controller/store/run-folder.ts';
import { readDiagram } from '../../../src/report/explanation/read-explanation.ts';
import { withDirectory } from '../../cli/command-line.ts';

it("tells traces that need the system's module from missing traces", () =>
  withDirectory(async (folder) => {
    const stored = 'test/controller/stored-runs/stale-read';
    const test = readTestRecord(stored);
    const system = { ...test.options.system, name: 'other', module: 'other.ts' };
    const options = { ...test.options, backend: 'docker', system } as const;
    const run = { test: { ...test, options }, results: { ...readResults(stored)!, findings: [] }, operations: [] };
    expect((await readDiagram(folder, run)).runRows.hasUnreadTraces).toBe(false);

    mkdirSync(join(folder, 'nodes/n1'), { recursive: true });
    writeFileSync(join(folder, 'nodes/n1/trace.jsonl'), '{}\n');
    expect((await readDiagram(folder, run)).runRows.hasUnreadTraces).toBe(true);
  }));
