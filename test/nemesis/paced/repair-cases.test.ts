import { expect, it } from 'vitest';
import type { ScriptedOperation } from '../../../src/controller/script.ts';
import { simulateRun, simulateUnchecked } from '../../../src/controller/simulation.ts';
import { definitionsOf } from '../../../src/controller/spec/user-module.ts';
import { extractFaultPlan } from '../../../src/nemesis/plan.ts';
import { buildQueue, scenarioSpecs } from '../../../src/nightly/queue.ts';
import { toScriptedRun } from '../../../src/search/shrink/reductions.ts';
import { runInProcess, withDirectory } from '../../cli/command-line.ts';
import { requestOf, specOf, type TestRequest } from '../../support/spec.ts';

function requestFor(names: string, nemeses: readonly string[], systemOptions = {}): TestRequest {
  return {
    backend: 'sim',
    nodeCount: 3,
    rate: 100,
    concurrency: { count: 30 },
    systemOptions: { 'snapshot-every': '10', ...systemOptions },
    nemeses: nemeses.map((nemesis) => `${nemesis}:case=${names}`),
  };
}

async function attemptsOf(request: TestRequest) {
  const { results } = await simulateRun(specOf(request, 1), definitionsOf(requestOf(request)));
  expect(results.valid, results.summary).toBe(true);
  return results.hardCases ?? [];
}

async function reachedBy(request: TestRequest) {
  return (await attemptsOf(request)).filter(({ reached }) => reached);
}

it.each([
  [['partition'], 'transfer:case=pending-request'],
  [['transfer'], 'partition:case=pending-request'],
])('refuses pending-request with only %s', (nemeses, missing) => {
  expect(() => specOf(requestFor('pending-request', nemeses), 1)).toThrow(
    expect.objectContaining({ remedy: expect.stringContaining(missing) }),
  );
});

it.for([3, 5])('lets a leader of %i lead again after each request and repair', { tags: 'slow' }, async (nodeCount) => {
  const request = requestFor('pending-request', ['partition', 'transfer', 'membership', 'kill']);
  const attempts = await reachedBy({ ...request, nodeCount });
  const variants = attempts.map(({ title, outcome }) => `${title}: ${outcome}`.replaceAll(/n\d/g, 'n'));
  expect(new Set(variants.filter((variant) => variant.includes('became leader again'))).size).toBeGreaterThanOrEqual(8);
});

it('places snapshots before, inside and beyond stale entries', { tags: 'integration' }, async () => {
  const names = ['snapshot-before-tail', 'snapshot-inside-tail', 'snapshot-beyond-tail'];
  const attempts = await reachedBy(requestFor(names.join('+'), ['partition'], { 'snapshot-every': '4' }));
  expect(new Set(attempts.map(({ name }) => name))).toEqual(new Set(names));
});

it('interrupts a snapshot in each way, unless there is none', { tags: 'slow' }, async () => {
  const nemeses = ['partition', 'network', 'kill', 'pause'];
  const attempts = await reachedBy(requestFor('interrupted-snapshot', nemeses));
  expect(new Set(attempts.map(({ title }) => title)).size).toBe(3);
  expect(await reachedBy(requestFor('interrupted-snapshot', nemeses, { 'snapshot-every': 'never' }))).toEqual([]);
});

it('repeats the requests from a script', { tags: 'slow' }, async () => {
  const spec = specOf(
    { ...requestFor('pending-request', ['partition', 'transfer', 'membership']), timeLimitMs: 20_000 },
    1,
  );
  const operations: ScriptedOperation[] = [];
  const original = await simulateUnchecked(spec, { onNextOperation: (operation) => void operations.push(operation) });
  const faults = extractFaultPlan(original.operations);
  const rerun = await simulateUnchecked(
    toScriptedRun({ ...spec, ending: { kind: 'cut-off' } }, { faults, operations }),
  );
  const requestsIn = (plan: typeof faults) => plan.map(({ target }) => target).filter((target) => 'via' in target);
  expect(requestsIn(faults).length).toBeGreaterThan(2);
  expect(requestsIn(extractFaultPlan(rerun.operations))).toEqual(requestsIn(faults));
});

it.for([
  ['bad-transfer', 'transfer'],
  ['bad-members', 'membership'],
])('finds the request that %s never forgets', { tags: 'slow' }, async ([style, nemesis]) => {
  const args = `run --backend sim --seed 1 --system test/verdicts/accuracy/systems/operated.mjs --option style=${style}
    --rate 40 --nemesis partition:case=pending-request,${nemesis}:case=pending-request --runs-dir`;
  const { stdout } = await withDirectory((directory) => runInProcess([...args.split(/\s+/), directory]));
  expect(stdout).toMatch(/^INVALID/);
  expect(stdout).toMatch(/request\s+is\s+in\s+progress/);
});

it.for([
  ['bad-stale-tail', 'snapshot-inside-tail', ['partition']],
  ['bad-resume', 'interrupted-snapshot', ['partition', 'network', 'kill']],
] as const)('finds the follower that %s leaves behind, by %s', { tags: 'slow' }, async ([style, name, nemeses]) => {
  const args = `run --backend sim --seed 1 --system test/verdicts/accuracy/systems/snapshots.mjs --option style=${style}
    --rate 60 --concurrency 18 --nemesis ${nemeses.map((nemesis) => `${nemesis}:case=${name}`)} --runs-dir`;
  const { stdout } = await withDirectory((directory) => runInProcess([...args.split(/\s+/), directory]));
  expect(stdout).toContain('non-convergence in set');
});

it('names the case that leaves a follower stuck beyond the time limit', { tags: 'slow' }, async () => {
  const args = `run --backend sim --seed 2 --system test/verdicts/accuracy/systems/snapshots.mjs --option style=bad-stale-tail
    --rate 60 --concurrency 18 --time-limit 40 --nemesis partition:case=snapshot-inside-tail --json --runs-dir`;
  const { stdout } = await withDirectory((directory) => runInProcess([...args.split(/\s+/), directory]));
  expect(JSON.parse(stdout).hardCases).toContainEqual(
    expect.objectContaining({
      reached: false,
      isTried: true,
      outcome: expect.stringContaining('never agreed with a leader'),
    }),
  );
});

it('puts the repairs and the other cluster size early in a night', () => {
  const request = requestOf({ backend: 'docker' });
  const first = buildQueue(request, ['broadcast'], () => 0).slice(0, 5);
  expect(first.map(({ scenario }) => scenario)).toEqual(
    expect.arrayContaining(['standard', 'pending-requests', 'snapshot-repairs', 'other-size']),
  );
  expect(new Set(scenarioSpecs(request).map(({ nodes }) => nodes.length))).toEqual(new Set([3, 5]));
});
