// @module-tag slow

// Disk faults must reach a system's own files, and a failure must show what led to it.

import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, it, vi } from 'vitest';
import { Interrupt } from '../../src/base/interrupt.ts';
import { printRun } from '../../src/cli/print-run.ts';
import { Terminal } from '../../src/cli/terminal.ts';
import type { RunSpec } from '../../src/controller/spec/run-spec.ts';
import { loadSystem } from '../../src/controller/spec/user-module.ts';
import type { RoleStep, StepWait } from '../../src/history/episode.ts';
import { withStoredRun } from '../../src/runner/many/record.ts';
import { renderMarkdown } from '../../src/runner/many/report/markdown.ts';
import { runAndReport } from '../../src/runner/reported-run.ts';
import type { CheckedRun } from '../../src/runner/run-result.ts';
import { episodeAbout, plannedSpecOf } from '../nemesis/player/planned.ts';
import { root } from '../support/pages.ts';
import { specOf } from '../support/spec.ts';
import { planOf, recordOf, summaryOf, testOf } from './many/records.ts';

const mistakes = [
  {
    name: 'endless-handover',
    file: 'raft.js',
    from: 'performance.now() > this.#transfer.untilMs',
    to: 'false',
    also: [{ from: "this.#send(this.#transfer.to, 'timeout-now',", to: 'void (' }],
  },
  {
    name: 'folder-not-synced',
    file: 'storage.js',
    from: "this.#rename('snapshot.received', 'snapshot');",
    to: "renameSync(this.#folder + '/snapshot.received', this.#folder + '/snapshot');",
  },
];

let folder: string;
let system: Awaited<ReturnType<typeof loadSystem>>;

beforeAll(async () => {
  const { plant } = await import(join(root, 'scripts/mutants/subjects/textbook.mjs'));
  folder = mkdtempSync(join(tmpdir(), 'raft-chaos-test-'));
  system = await loadSystem(plant(folder, mistakes));
});
afterAll(() => rmSync(folder, { recursive: true }));
afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
});

function requestOf(mistake: string, ...nemeses: string[]) {
  const load = { workload: 'broadcast', rate: 60, finalRestart: 'none' } as const;
  return { backend: 'sim', system, systemOptions: { mistake }, nemeses, ...load } as const;
}

function step(kind: RoleStep['kind'], target: RoleStep['target'], wait?: StepWait): RoleStep {
  return { ...(wait && { wait }), kind, target, choice: 0, size: 0.5 };
}

async function store(options: RunSpec): Promise<CheckedRun> {
  const request = { options, system: system.definition, runsDirectory: join(folder, 'runs') };
  const { result } = await runAndReport(request, { emit: () => {}, interrupt: new Interrupt() });
  if (result.kind !== 'checked') {
    throw new Error(result.error.message);
  }
  return result;
}

const read = (run: CheckedRun, file: string): string => readFileSync(join(run.folder, file), 'utf8');

/** Returns what each output says about a failure, as one line of text. */
function outputsOf(run: CheckedRun): [name: string, text: string][] {
  vi.stubEnv('COLUMNS', '100');
  const write = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  printRun(new Terminal(), run);

  const record = recordOf('a', { valid: run.valid, signatures: run.signatures });
  const swarm = summaryOf([{ ...record, ...withStoredRun(record, run, folder) }], planOf([testOf('a')]));
  const outputs = {
    terminal: write.mock.calls.map(([text]) => text).join(''),
    summary: read(run, 'summary.md'),
    "a swarm's summary": renderMarkdown(swarm),
    "the report's finding": /<dl class="lines">.*?<\/dl>/s.exec(read(run, 'report.html'))?.[0] ?? '',
  };
  return Object.entries(outputs).map(([name, text]) => [name, text.replaceAll('\\', '').replace(/\s+/g, ' ')]);
}

it.each([
  ['eio', 'EIO'],
  ['full', 'ENOSPC'],
])('disk:fault=%s fails calls of the storage, and none of the trace', async (fault, code) => {
  const request = requestOf('none', `disk:fault=${fault}:nodes=n1:for=500ms:every=2`);
  const run = await store(specOf({ ...request, timeLimitMs: 10_000 }, 1));
  const callers = read(run, 'nodes/n1/stdout.log').match(new RegExp(`Error: ${code}.*\\n.*`, 'g')) ?? [];
  expect(run.valid).toBe(true);
  expect(callers.filter((caller) => caller.includes('storage.js'))).not.toEqual([]);
  expect(callers.filter((caller) => caller.includes('server.js'))).toEqual([]);
});

it('shows the transfer that left a leader stuck, however many steps followed it', async () => {
  const idleSteps = Array.from({ length: 20 }, () => step('silence', 'all'));
  const episode = episodeAbout('follower', [step('transfer', 'focus'), ...idleSteps, step('settle', 'all')]);
  const run = await store(plannedSpecOf(requestOf('endless-handover', 'transfer'), [episode]));
  expect(run.findings[0]?.severity).toBe('liveness');
  for (const [name, text] of outputsOf(run)) {
    expect(text, name).toMatch(/ask n\d to transfer the leadership to n\d.*heal everything/);
  }
});

it('names the rename that a power cut has undone before a node fails to start', async () => {
  // The focus falls behind, and installs a snapshot. Every other cut then undoes that rename.
  const episode = episodeAbout('follower', [
    step('kill', 'focus'),
    step('fill-log', 'all'),
    step('fill-log', 'all'),
    step('silence', 'all'),
    step('return', 'focus'),
    step('cut-power', 'focus', { for: 'time', delayMs: 2000 }),
  ]);
  const run = await store(plannedSpecOf(requestOf('folder-not-synced', 'kill', 'power'), Array(12).fill(episode)));
  expect(run.anomalies[0]?.sentence).toContain('entries are missing after the snapshot');
  expect(read(run, 'history.jsonl')).toContain(
    '{"operation":"rename","path":"/data/snapshot.received","newPath":"/data/snapshot","count":1}',
  );
  for (const [name, text] of outputsOf(run)) {
    expect(text, name).toMatch(/n\d lost .*the rename of \/data\/snapshot\.received to \/data\/snapshot/);
  }
});
