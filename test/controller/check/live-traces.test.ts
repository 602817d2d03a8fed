import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { LiveTraceCheck } from '../../../src/controller/check/live-traces.ts';
import { simulateRun } from '../../../src/controller/simulation.ts';
import { loadSystem } from '../../../src/controller/spec/user-module.ts';
import { eventsOf, lastEvent } from '../../../src/history/events.ts';
import type { NewOperation, Operation } from '../../../src/history/operation.ts';
import { raft } from '../../../src/node/raft.ts';
import { withDirectory } from '../../cli/command-line.ts';
import { specOf } from '../../support/spec.ts';

type Traces = Readonly<Record<string, string>>;

const role = (name: string, term: number) => ({ event: 'role', role: name, term });
const recovered = { event: 'recovered', term: 0, votedFor: null, index: 0, terms: [[0, 0]] };
const append = (index: number) => ({ event: 'append', index, entries: [{ term: 1 }] });
const idle = Array.from({ length: 6 }, () => ({ event: 'durable', index: 0 }));

/** One line per second. */
function trace(...events: object[]): string {
  return events.map((event, second) => `${JSON.stringify({ time: second * 1e9, ...event })}\n`).join('');
}

/**
 * Checks `live` until a trace has been read to its end, and then the `collected` files. The traces
 * grow at different speeds, and in pieces that split lines.
 */
async function check(live: Traces, collected = live) {
  const history: Operation[] = [];
  const rules = () => eventsOf(history, 'broken-rule').map(({ value }) => value.rule);
  const run = {
    record: (operation: NewOperation) => void history.push({ index: history.length, ...operation }),
    test: { options: specOf({ backend: 'sim', nodeCount: 2 }, 1), traceOffsetsNs: { n1: 0, n2: 0 } },
    damagedNodes: () => new Set<string>(),
  };
  const sizes = new Map<string, number>();
  let onEnd = () => {};
  const readTrace = async (node: string, start: number) => {
    const size = sizes.get(node) ?? 0;
    if (size >= live[node]!.length) {
      onEnd();
    }
    sizes.set(node, size + (node === 'n1' ? 300 : 17));
    return size % 3 === 1 ? null : Buffer.from(live[node]!.slice(start, sizes.get(node)));
  };
  const traceCheck = new LiveTraceCheck({ system: raft, readTrace }, run, 0);
  await new Promise<void>((resolve) => {
    onEnd = resolve;
  });
  traceCheck.stop();
  const early = rules();

  await withDirectory(async (folder) => {
    for (const [node, text] of Object.entries(collected)) {
      mkdirSync(join(folder, 'nodes', node), { recursive: true });
      writeFileSync(join(folder, 'nodes', node, 'trace.jsonl'), text);
    }
    await traceCheck.finish(folder);
  });
  return { early, all: rules(), lines: lastEvent(history, 'node-traces')?.value.lines };
}

const leader = trace(role('leader', 1), ...idle);
const follower = trace(role('follower', 1), ...idle);

it('records a violation during the run, and only once', async () => {
  const all = ['election-safety'];
  expect(await check({ n1: leader, n2: leader })).toEqual({ early: all, all, lines: 14 });
});

it.each([
  ['has grown', trace(role('follower', 1), ...idle, role('leader', 1)), 15],
  ['was replaced', leader, 14],
  ['has shrunk', trace(role('leader', 1)), 8],
])('checks every line of a collected trace that %s', async (_, n2, lines) => {
  const result = await check({ n1: leader, n2: follower }, { n1: leader, n2 });
  expect(result).toEqual({ early: [], all: ['election-safety'], lines });
});

it.each([
  ['reveals an untraced snapshot', 6, []],
  ['confirms the violation', 2, ['state-machine-safety']],
])('waits for the next append, which %s', async (_, index, all) => {
  const commit = { event: 'commit', term: 1, commitIndex: 5 };
  const n1 = trace(recovered, role('follower', 1), append(1), commit, ...idle, append(index), ...idle);
  expect(await check({ n1, n2: trace(...idle, ...idle, ...idle) })).toMatchObject({ early: all, all });
});

it("ends a long simulation whose program's trace shows a violation", { tags: 'integration' }, () =>
  withDirectory(async (folder) => {
    const { plant } = await import(join(import.meta.dirname, '../../../scripts/mutants/subjects/textbook.mjs'));
    const from = 'this.#pendingWrites.set(this.#storage.lastIndex, done);';
    const to = `${from} return this.#commitTo(this.#storage.lastIndex);`;
    const system = await loadSystem(plant(folder, [{ name: 'edited', file: 'raft.js', from, to }]));
    const request = { system, systemOptions: { mistake: 'edited' }, nodeCount: 3, rate: 5, timeLimitMs: 120_000 };
    const spec = specOf({ backend: 'sim', nemeses: [], ...request }, 1);

    const { results, operations } = await simulateRun(spec, { system: system.definition });
    expect(results.anomalies[0]?.kind).toBe('commit-majority');
    expect(eventsOf(operations, 'broken-rule')[0]!.time).toBeLessThan(15e9);
    expect(lastEvent(operations, 'node-traces')!.time).toBeLessThan(60e9);
  }),
);
