// @module-tag integration

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { liveAnomalyOf } from '../../../src/checker/health/live-anomalies.ts';
import { checkRun } from '../../../src/controller/check/check-run.ts';
import { simulateRun } from '../../../src/controller/simulation.ts';
import { isEvent, recordEvent } from '../../../src/history/events.ts';
import type { Operation } from '../../../src/history/operation.ts';
import { plantedBugs } from '../../../src/node/program/bugs.ts';
import { run, runInProcess } from '../../cli/command-line.ts';
import { specOf } from '../../support/spec.ts';
import { moduleOf, serverOf, withService } from '../../support/tiny-service.ts';

const hour = { backend: 'sim', timeLimitMs: 3_600_000 } as const;
const light = { nodeCount: 3, rate: 20 };

/** How long the load and the whole run went on after the first anomaly. */
function timesAfterAnomaly(history: readonly Operation[]) {
  const firstNs = Math.min(...history.flatMap((operation) => liveAnomalyOf(operation)?.timeNs ?? []));
  expect(firstNs).toBeLessThan(Infinity);
  const loadEndNs = history.find((operation) => isEvent(operation, 'recovery'))!.time!;
  return { loadS: (loadEndNs - firstNs) / 1e9, runS: (history.at(-1)!.time! - firstNs) / 1e9 };
}

it.each([
  ['a violated invariant', 'lost-ack', true],
  ['a lost write that only the clients see', 'lost-ack', false],
  ['an outage', 'unanimous-quorum', false],
])('ends the load of an hour soon after %s', async (_, bug, watched) => {
  const { results, operations } = await simulateRun({ ...specOf({ ...hour, ...light, bug }, 1), watched });
  expect(results.valid).toBe(false);
  expect(timesAfterAnomaly(operations).loadS).toBeLessThanOrEqual(20);
});

it.each(plantedBugs)('ends within a minute of the first anomaly of $name', { tags: 'slow' }, async ({ name }) => {
  const { results, operations } = await simulateRun(specOf({ ...hour, bug: name }, 1));
  expect(results.valid).toBe(false);
  expect(timesAfterAnomaly(operations).runS).toBeLessThan(60);
});

it('prints a crash, and does not wait for the node, unless it is to keep going', () => {
  const crash = "const extra = () => 0; setTimeout(() => { throw new Error('the log is corrupt'); }, 5000);";
  return withService(
    { 'server.cjs': serverOf(crash) },
    async (args, folder) => {
      const secondsAfterCrash = async (...flags: string[]) => {
        const { status, stderr } = await runInProcess([...args, ...flags]);
        expect([status, stderr]).toEqual([1, expect.stringMatching(/s {2}✗ node-crash: The process of n1 crashed/)]);
        const lines = readFileSync(join(folder, 'runs/latest/history.jsonl'), 'utf8').trim().split('\n');
        return timesAfterAnomaly(lines.map((line) => JSON.parse(line))).runS;
      };
      expect(await secondsAfterCrash()).toBeLessThan(20);
      expect(await secondsAfterCrash('--keep-going')).toBeGreaterThan(110);
    },
    '--backend sim --time-limit 120 --rate 5',
  );
});

it('is not valid if the whole history does not confirm an early anomaly', async () => {
  const spec = specOf({ backend: 'sim', nodeCount: 3, nemeses: [], timeLimitMs: 1000 }, 1);
  const { results, operations } = await simulateRun(spec);
  const history = [...operations];
  const anomaly = { kind: 'lost', sentence: 'm1 is lost.', operations: [], timeNs: 0 };
  recordEvent((event) => history.push({ ...history.at(-1), ...event, index: history.length }), 'anomaly', anomaly);
  expect([results.valid, checkRun(spec, history).valid]).toEqual([true, 'unknown']);
});

it('ends with a verdict when the heap runs short, and says so', () => {
  const leak = 'const kept = []; const extra = (n) => kept.push(new Array(5000).fill(n));';
  return withService(
    { 'server.cjs': serverOf(leak), 'system.ts': moduleOf("survives: ['pause']") },
    async (args) => {
      const { status, stdout } = await run(args, { NODE_OPTIONS: '--max-old-space-size=200' });
      expect(stdout.replace(/\s+/g, ' ')).toMatch(/the load ended early, .* because Node's heap was running short/);
      expect(status).toBe(0);
    },
    '--backend sim --time-limit 1h',
  );
});
