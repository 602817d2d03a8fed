import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll } from 'vitest';
import { seededRandom } from '../../src/base/random.ts';
import type { LogLine, NodeOutput, RunData } from '../../src/report/input.ts';
import { renderReport } from '../../src/report/page.ts';
import { reportInput } from './fixture-input.ts';
import { NODES } from './fixture-run.ts';

export const folder = mkdtempSync(join(tmpdir(), 'report-rows-'));

export function setUp(): void {
  afterAll(() => rmSync(folder, { recursive: true }));
}

/** `count` lines, evenly spread over the run and the nodes. */
export function output(count: number, durationS: number, textOf = (at: number) => `applied entry ${at}`): NodeOutput {
  const lines = Array.from({ length: count }, (_, at): LogLine => {
    const place = { node: NODES[at % 5] ?? '', stream: at % 7 === 0 ? 'stderr' : 'stdout', line: at + 1 };
    return { ...place, time: (at * durationS) / count, source: 'src/apply.ts:12', text: textOf(at) };
  });
  return { lines, problems: [] };
}

/** Returns texts that compression hardly shrinks. */
export function noise(words: number): () => string {
  const random = seededRandom(1);
  return () => Array.from({ length: words }, () => random.fraction().toString(36).slice(2)).join(' ');
}

export function report(run: RunData, logs: NodeOutput): string {
  return renderReport(reportInput(run, { output: logs }));
}
