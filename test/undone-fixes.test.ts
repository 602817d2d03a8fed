// Shows that regression tests can fail: each fix below is undone in a copy of the project, where its
// test must then fail.

import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdtempDisposableSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import type { JsonTestResults } from 'vitest/node';
import { root } from './support/pages.ts';

interface UndoneFix {
  /** What goes wrong without the fix. */
  readonly bug: string;
  readonly source: string;
  /** Texts that occur once in `source`, each with its replacement. */
  readonly edits: Readonly<Record<string, string>>;
  /** The test's file, and a part of its title, which is also read as a regular expression. */
  readonly test: readonly [file: string, title: string];
}

const fixes: readonly UndoneFix[] = [
  {
    bug: 'a node answers a change that it has applied, and again when its request times out',
    source: 'src/node/program/client-api.ts',
    edits: {
      'respond(await response);': `const { position } = context.state;
        const answer = await response;
        if (request.method === 'POST' && answer.status === 504 && context.state.position > position) {
          respond(okResponse({}));
        }
        respond(answer);`,
    },
    test: ['test/node/program/client-api.test.ts', 'applied and answered once'],
  },
  {
    bug: 'a received snapshot replaces one that waits for its restore',
    source: 'src/raft/driver/snapshot-store.ts',
    edits: { 'this.#holdCount > 0': 'false' },
    test: ['test/raft/driver/slow-applications.test.ts', 'keeps a snapshot that waits for its restore'],
  },
  {
    bug: 'a client is connected to a host that has left the address',
    source: 'src/simulator/world/network.ts',
    edits: { 'to === name || this.#hostAt(address.host) === to': 'true' },
    test: ['test/simulator/world/memory-network.test.ts', 'a host that has left the address'],
  },
  {
    bug: 'a node is blamed for giving up its shutdown on a slowed disk',
    source: 'src/cluster/sim/sim-node.ts',
    edits: { 'this.host.disk.isWaitingForSlowCall()': 'false' },
    test: ['test/cluster/sim/exits.test.ts', 'if a fault has slowed its disk'],
  },
  {
    bug: 'syncs stay slow after healing',
    source: 'src/simulator/world/disk-scheduler.ts',
    edits: { '!this.faults.isSlow': 'false' },
    test: ['test/simulator/world/impaired-disk.test.ts', 'completes the calls that it has slowed'],
  },
  {
    bug: 'a removal that has timed out takes effect after healing',
    source: 'src/nemesis/faults/membership.ts',
    edits: { 'stage, confirmTimeoutMs * cluster': 'stage, (changed.ok ? confirmTimeoutMs : 0) * cluster' },
    test: ['test/nemesis/faults/membership.test.ts', 'just after its last request has timed out'],
  },
  {
    bug: 'the system is blamed for sessions that have evicted each other',
    source: 'src/workload/catalog/sessions.ts',
    edits: { 'this.#dropUnusedSessions();': '' },
    test: ['test/workload/catalog/sessions.test.ts', 'evict each other'],
  },
  {
    bug: 'a node is blamed for a lost message while it is still starting',
    source: 'src/node/monitors/availability-monitor.ts',
    edits: { 'preparing.add(node);': 'preparing.has(node);', 'onStarted: () => {': 'onStarted: () => { return;' },
    test: ['test/node/monitors/availability-monitor.test.ts', 'to a node with a slow start'],
  },
  {
    bug: 'a node is blamed for a refusal while a state machine is slow',
    source: 'src/node/monitors/availability/checks.ts',
    edits: { "error.code === 'overloaded' &&": 'false &&' },
    test: ['test/node/monitors/availability-monitor.test.ts', 'overloaded'],
  },
];

/** Returns the source without the fix. */
function undo({ source, edits }: UndoneFix): string {
  let text = readFileSync(join(root, source), 'utf8');
  for (const [from, to] of Object.entries(edits)) {
    const parts = text.split(from);
    expect(parts.length - 1, `the number of times that ${source} has "${from}"`).toBe(1);
    text = parts.join(to);
  }
  return text;
}

function copyProject(copy: string): void {
  const files = execFileSync('git', ['ls-files', '-z', '--cached', '--others', '--exclude-standard'], { cwd: root });
  const paths = files.toString().split('\0');
  for (const path of [...paths, 'dist'].filter((each) => each !== '' && existsSync(join(root, each)))) {
    cpSync(join(root, path), join(copy, path), { recursive: true, preserveTimestamps: true });
  }
  symlinkSync(join(root, 'node_modules'), join(copy, 'node_modules'));
}

it.each(fixes)('the fix can still be undone: $bug', (fix) => {
  undo(fix);
  const [file, title] = fix.test;
  expect(readFileSync(join(root, file), 'utf8')).toContain(title);
});

it.each(fixes)('a test fails if $bug', { tags: 'slow' }, (fix) => {
  using copy = mkdtempDisposableSync(join(tmpdir(), 'raft-chaos-undone-'));
  copyProject(copy.path);
  writeFileSync(join(copy.path, fix.source), undo(fix));

  const [file, title] = fix.test;
  const report = join(copy.path, 'report.json');
  const args = ['vitest', 'run', file, '-t', title, '--reporter=json', `--outputFile=${report}`];
  const { stderr } = spawnSync('npx', args, { cwd: copy.path, encoding: 'utf8' });
  // A copy that does not build or load fails too, but without a failed test.
  const { numFailedTests } = JSON.parse(readFileSync(report, 'utf8')) as JsonTestResults;
  expect(numFailedTests, stderr).toBe(1);
});
