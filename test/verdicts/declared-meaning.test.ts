// A verdict follows from what a system and a workload declare, and not from names or node counts.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { simulateRun } from '../../src/controller/simulation.ts';
import { loadWorkload } from '../../src/controller/spec/user-module.ts';
import type { OperationTraits } from '../../src/history/operation-traits.ts';
import { defineSystem } from '../../src/system/define-system.ts';
import type { SystemDefinition } from '../../src/system/definition.ts';
import { Refused, type TestedNode } from '../../src/system/tested-node.ts';
import { defineWorkload } from '../../src/workload/define-workload.ts';
import { mix } from '../../src/workload/generators.ts';
import { workloads } from '../../src/workload/workloads.ts';
import { scaled, testSeed } from '../support/scale.ts';
import { specOf } from '../support/spec.ts';

/** The status of a node's nth response to `/second`, or null for no response. */
const defects = {
  none: () => 200,
  'always fails': () => 500,
  'always refuses': () => 409,
  'fails every third': (n: number) => (n % 3 === 0 ? 500 : 200),
  'ignores every third': (n: number) => (n % 3 === 0 ? null : 200),
};
type Defect = keyof typeof defects;

const openClient = (node: TestedNode) => ({
  first: () => node.post('/first', {}),
  second: () =>
    node.post('/second', {}).catch((error) => {
      throw error.status === 409 ? new Refused('no tickets are left', 'sold-out') : error;
    }),
});

function systemWith(defect: Defect, fields: Partial<SystemDefinition>): SystemDefinition {
  return defineSystem({
    name: 'tickets',
    port: 80,
    nodes: 3,
    failoverMs: 1000,
    simulate: ({ server, clock }) => {
      let count = 0;
      const onRequest: Parameters<typeof server.serve>[1] = ({ path }, respond) => {
        const status = path === '/second' ? defects[defect](++count) : 200;
        if (status !== null) {
          respond({ status, body: count });
        }
      };
      return clock.promise((ready) => server.serve({ host: '0.0.0.0', port: 80 }, onRequest, ready));
    },
    clients: { tickets: openClient },
    ...fields,
  });
}

interface Variant {
  readonly name?: string;
  readonly operations?: readonly string[];
  /** Those of the second operation. */
  readonly traits?: OperationTraits;
  readonly system?: Partial<SystemDefinition>;
  readonly nodeCount?: number;
}

function workloadWith({
  name = 'tickets',
  operations: [first = 'issue', second = 'allocate'] = [],
  traits = {},
}: Variant) {
  return defineWorkload<ReturnType<typeof openClient>>({
    name,
    summary: 'issues tickets, and allocates them',
    client: 'tickets',
    start: () => ({ next: mix([1, () => ({ f: first })], [1, () => ({ f: second })]), probe: () => ({ f: first }) }),
    operations: { [first]: (client) => client.first(), [second]: (client) => client.second() },
    traits: { [second]: traits },
    checkers: { anything: () => ({ valid: true, reason: 'any result is correct', anomalies: [] }) },
  });
}

async function verdictOf(defect: Defect, variant: Variant = {}) {
  const { nodeCount } = variant;
  const system = { module: './tickets.ts', definition: systemWith(defect, variant.system ?? {}) };
  const workload = await loadWorkload({ workload: workloadWith(variant), options: {} });
  const load = { timeLimitMs: 4000, rate: 20, opTimeoutMs: [200, 200], recoveryTimeoutMs: 10_000 } as const;
  const spec = specOf({ backend: 'sim', system, workload, nemeses: [], ...load, ...(nodeCount && { nodeCount }) }, 1);
  const { results } = await simulateRun(spec, { system: system.definition, workload: workload.definition });
  return { valid: results.valid, kinds: new Set(results.anomalies.map(({ kind }) => kind)) };
}

const anyDefect = fc.constantFrom(...(Object.keys(defects) as Defect[]));
const anyKind = fc.constantFrom<Partial<SystemDefinition>>({}, { kind: 'service' }, { kind: 'replicated' });
const builtInOperations = [...new Set(workloads.flatMap(({ operations }) => Object.keys(operations)))];

describe('names', () => {
  it.each<[string, Defect]>([
    ['allocate', 'always fails'],
    ['assign', 'always fails'],
    ['acquire', 'always fails'],
    ['cas', 'always refuses'],
  ])('do not excuse an operation %s that %s', { tags: 'integration' }, async (f, defect) => {
    expect(await verdictOf(defect, { operations: ['issue', f] })).toMatchObject({ valid: false });
  });

  it('do not pass a dequeue that has timed out from the start', { tags: 'integration' }, async () => {
    const { valid } = await verdictOf('ignores every third', { operations: ['issue', 'dequeue'] });
    expect(valid).toBe('unknown');
  });

  it('of a workload and its operations never change a verdict', { tags: 'integration' }, async () => {
    const names = fc.record({
      name: fc.stringMatching(/^[a-z]{1,8}-2$/),
      operations: fc.shuffledSubarray([...builtInOperations, 'recovery', 'start-kill'], { minLength: 2, maxLength: 2 }),
    });
    const anyTraits = fc.constantFrom<OperationTraits>({}, { access: 'read' }, { local: true }, { mayBlock: true });
    const property = fc.property(anyDefect, anyKind, anyTraits, names, async (defect, system, traits, renamed) => {
      expect(await verdictOf(defect, { system, traits, ...renamed })).toEqual(
        await verdictOf(defect, { system, traits }),
      );
    });
    await fc.assert(property, { seed: testSeed(), numRuns: scaled(30) });
  });

  it('of built-in workloads are reserved', async () => {
    for (const { name } of workloads) {
      await expect(verdictOf('none', { name })).rejects.toMatchObject({ code: 'bad-workload' });
    }
  });
});

describe('the number of nodes', () => {
  it.each([2, 3])(
    'does not excuse the errors of a service that is defined with %i',
    { tags: 'integration' },
    async (nodes) => {
      const { kinds } = await verdictOf('fails every third', { system: { nodes }, nodeCount: 3 });
      expect(kinds).toContain('unexplained-error');
    },
  );

  it('gives the same verdict in the definition and as an option', { tags: 'integration' }, async () => {
    const count = fc.integer({ min: 1, max: 5 });
    const property = fc.property(anyDefect, anyKind, count, count, async (defect, kind, nodes, nodeCount) => {
      const defined = await verdictOf(defect, { system: { ...kind, nodes: nodeCount } });
      expect(await verdictOf(defect, { system: { ...kind, nodes }, nodeCount })).toEqual(defined);
    });
    await fc.assert(property, { seed: testSeed(), numRuns: scaled(15) });
  });
});

describe('declarations', () => {
  it.each<[Defect, OperationTraits]>([
    ['none', {}],
    ['always refuses', { declines: ['sold-out'] }],
    ['ignores every third', { mayBlock: true }],
  ])('make the defect "%s" normal with %j', { tags: 'integration' }, async (defect, traits) => {
    expect((await verdictOf(defect, { traits })).kinds).toEqual(new Set());
  });

  it.each([
    [{ alocate: {} }, 'traits.alocate is not one of the operations'],
    [{ allocate: { access: 'reads' } }, 'traits.allocate.access'],
    [{ allocate: { blocks: true } }, 'blocks'],
    [{ allocate: { mayBlock: true, releasedBy: 'free' } }, 'releasedBy must be one of the operations'],
    [{ allocate: { releasedBy: 'issue' } }, 'requires mayBlock'],
  ])('of the traits %j are refused', (traits, problem) => {
    expect(() => defineWorkload({ ...workloadWith({}), traits: traits as never })).toThrow(problem);
  });

  it('of the built-in workloads pass the same validation', () => {
    expect(() => workloads.map(defineWorkload)).not.toThrow();
  });

  it('of an unknown kind, or of a setting that the kind ignores, are refused', () => {
    expect(() => systemWith('none', { kind: 'cluster' as never })).toThrow("'replicated' or 'service'");
    const dependencies = { cache: { image: 'redis', port: 6379, optional: true } };
    expect(() => systemWith('none', { kind: 'replicated', dependencies })).toThrow("requires kind: 'service'");
  });
});
