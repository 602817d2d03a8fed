import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { plural } from '../../src/base/format.ts';
import { checkProtocol, type RuleViolation } from '../../src/checker/protocol.ts';
import { recordRuleViolations } from '../../src/controller/check/check-traces.ts';
import type { RunSpec } from '../../src/controller/spec/run-spec.ts';
import { traceFilesIn } from '../../src/controller/store/trace-files.ts';
import type { NewOperation, Operation } from '../../src/history/operation.ts';
import { simulate } from '../support/simulate.ts';
import { specOf } from '../support/spec.ts';

let runsDirectory = '';

export function setUp(): void {
  beforeAll(() => {
    runsDirectory = mkdtempSync(join(tmpdir(), 'checked-traces-'));
  });
  afterAll(() => rmSync(runsDirectory, { recursive: true }));
}

interface Violations {
  /** The rule violations found by the simulator's observer. */
  readonly seen: readonly RuleViolation[];
  readonly traced: readonly Operation[];
}

export async function findViolations(options: RunSpec): Promise<Violations> {
  const run = await simulate(options, runsDirectory);
  const recorded: NewOperation[] = [];
  await recordRuleViolations((operation) => recorded.push(operation), traceFilesIn(run.folder), run.test, undefined);
  rmSync(run.folder, { recursive: true });
  const traced = recorded.map((operation, index) => ({ index, ...operation }));
  return { seen: violationsIn(run.operations), traced };
}

export function violationsIn(operations: readonly Operation[]): RuleViolation[] {
  return operations
    .filter(({ f, type }) => f === 'broken-rule' && type === 'info')
    .map(({ value }) => value as RuleViolation);
}

export const smallSpec = specOf(
  { backend: 'sim', nodeCount: 3, nemeses: ['kill:at=1:for=1'], timeLimitMs: 3000, rate: 20 },
  1,
);

export function testCorrectTraces(cases: readonly (typeof smallSpec)[]): void {
  it.each(cases)('traces of correct nodes show no rule violation (seed $seed)', async (options) => {
    const { seen, traced } = await findViolations(options);
    expect([...seen, ...violationsIn(traced)]).toEqual([]);
    const { valid, reason } = checkProtocol(traced);
    expect(valid).toBe(true);
    expect(reason).toBe(
      `the traces of ${plural(options.nodes.length, 'node')} show no violation of a Raft safety invariant`,
    );
  });
}
