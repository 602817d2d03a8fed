// @module-tag integration

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, type TestOptions } from 'vitest';
import { plural } from '../../../src/base/format.ts';
import { checkProtocol, type ProtocolRule, type RuleViolation } from '../../../src/checker/protocol.ts';
import { checkTraces } from '../../../src/controller/check/check-traces.ts';
import { RunCounters } from '../../../src/controller/run-counters.ts';
import type { RunSpec } from '../../../src/controller/spec/run-spec.ts';
import { traceFilesIn } from '../../../src/controller/store/trace-files.ts';
import type { NewOperation, Operation } from '../../../src/history/operation.ts';
import { simulate } from '../../support/simulate.ts';
import { drawnSpecOf, specOf } from '../../support/spec.ts';

let runsDirectory = '';

interface Violations {
  /** The rule violations found by the simulator's observer. */
  readonly seen: readonly RuleViolation[];
  readonly traced: readonly Operation[];
}

async function findViolations(options: RunSpec): Promise<Violations> {
  const run = await simulate(options, runsDirectory);
  const recorded: NewOperation[] = [];
  const counters = new RunCounters();
  for (const operation of run.operations) {
    counters.count(operation);
  }
  const record = (operation: NewOperation) => recorded.push(operation);
  await checkTraces(
    traceFilesIn(run.folder),
    { record, test: run.test, damagedNodes: () => counters.damagedNodes },
    undefined,
  );
  rmSync(run.folder, { recursive: true });
  const traced = recorded.map((operation, index) => ({ index, ...operation }));
  return { seen: violationsIn(run.operations), traced };
}

function violationsIn(operations: readonly Operation[]): RuleViolation[] {
  return operations
    .filter(({ f, type }) => f === 'broken-rule' && type === 'info')
    .map(({ value }) => value as RuleViolation);
}

const smallSpec = specOf(
  { backend: 'sim', nodeCount: 3, nemeses: ['kill:at=1:for=1'], timeLimitMs: 3000, rate: 20 },
  1,
);

function testCorrectTraces(cases: readonly (typeof smallSpec)[], options: TestOptions = {}): void {
  it.each(cases)('traces of correct nodes show no rule violation (seed $seed)', options, async (options) => {
    const { seen, traced } = await findViolations(options);
    expect([...seen, ...violationsIn(traced)]).toEqual([]);
    const { valid, reason } = checkProtocol(traced);
    expect(valid).toBe(true);
    expect(reason).toContain(
      `the traces of ${plural(options.nodes.length, 'node')} show no violation of election-safety`,
    );
  });
}

beforeAll(() => {
  runsDirectory = mkdtempSync(join(tmpdir(), 'checked-traces-'));
});
afterAll(() => rmSync(runsDirectory, { recursive: true }));

testCorrectTraces([smallSpec]);

const randomSpecs = Array.from({ length: 30 }, (_, seed) => drawnSpecOf({ backend: 'sim', timeLimitMs: 15_000 }, seed));

testCorrectTraces(randomSpecs, { tags: 'slow' });

it.each<[string, ProtocolRule]>([
  ['forgotten-vote', 'one-vote'],
  ['hasty-membership', 'leader-completeness'],
])('traces show the same rule violation as the simulation with the bug %s', { tags: 'slow' }, async (bug, rule) => {
  const { seen, traced } = await findViolations(specOf({ backend: 'sim', bug, timeLimitMs: 20_000 }, 3));
  // Each monitor may find an earlier violation, which the other cannot see.
  expect(seen).toContainEqual(expect.objectContaining({ rule }));
  expect(violationsIn(traced)).toContainEqual(expect.objectContaining({ rule, timeNs: expect.any(Number) }));
  expect(checkProtocol(traced).anomalies.map(({ kind }) => kind)).toContain(rule);
});
