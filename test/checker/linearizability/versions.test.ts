import { expect, it } from 'vitest';
import { type Random, seededRandom } from '../../../src/base/random.ts';
import { unlimited, withPollLimit } from '../../../src/checker/budget.ts';
import { checkLinearizability, getModel } from '../../../src/checker/linearizability/check.ts';
import { getWorkload } from '../../../src/workload/workloads.ts';
import { scaled, testSeed } from '../../support/scale.ts';
import { runInMemory } from '../../workload/in-memory.ts';
import { correctCalls, type Shape, toHistory } from './versions-generator.ts';
import { type StoreCall, versionsOracle } from './versions-oracle.ts';

function check(calls: readonly StoreCall[], globalVersions: boolean) {
  const model = getModel(['acquire', 'release'].includes(calls[0]!.f) ? 'mutex' : 'key-value');
  return checkLinearizability(toHistory(calls), model, { globalVersions, budget: withPollLimit(unlimited, 1000) });
}

/** `put a=1 v7 1-5` lasts from time 1 to 5. A call without a version has an unknown outcome. */
function parse(text: string): StoreCall {
  const [, f, key, value, version, start, end] = /^(\w+) (\w)(?:=(\d))?(?: v(\d+))? (\d+)-(\d+)$/.exec(text)!;
  const result = version === undefined ? { outcome: 'info' } : { outcome: 'ok', version: Number(version) };
  return {
    f,
    key,
    from: null,
    value: Number(value) || null,
    start: Number(start),
    end: Number(end),
    ...result,
  } as StoreCall;
}

it.for([
  ['concurrent puts share a revision', 'put a=1 v7 1-5, put b=2 v7 2-6, get a=1 v7 8-9', false],
  ['concurrent puts get two revisions', 'put a=1 v8 1-5, put b=2 v7 2-6, get a=1 v8 8-9', true],
  ['consecutive puts share a revision', 'put a=1 v7 1-2, put b=2 v7 3-6, get a=1 v7 8-9', false],
  ['a delete reuses the revision of the value', 'put a=1 v5 1-2, delete a v5 3-4', false],
  ['a second delete finds nothing', 'put a=1 v5 1-2, delete a v6 3-4, delete a v6 5-6', true],
  ['a timed-out put gets an old revision', 'put a=1 v10 1-2, put b=1 3-4, get b=1 v5 5-6', false],
  ['a timed-out put began early enough', 'put a=1 v10 1-3, put b=1 2-4, get b=1 v5 5-6', true],
  ['a put is behind a read of nothing', 'delete a v10 1-9, get a v10 3-4, put b=1 v5 5-6', false],
  ['a missing key has revision 0', 'put a=1 v5 1-2, delete a v6 3-4, get a v0 5-6', true],
] as const)('across keys: %s', ([, calls, valid]) => {
  expect(check(calls.split(', ').map(parse), true).valid).toBe(valid);
});

const timedOutDelete = 'put a=1 v50 1-2, delete a 3-4';
it.for([
  ['one version has two values', 'put a=1 v7 1-20, put a=2 v7 2-21, get a=1 v7 3-4, get a=2 v7 5-6', false],
  ['the put with the lower version wins', 'put a=1 v7 1-5, put a=2 v8 2-6, get a=1 v8 8-9', false],
  ['a timed-out put keeps the version', 'put a=1 v7 1-2, put a=2 3-4, get a=2 v7 5-6', false],
  ['a read returns a later revision of the store', 'put a=1 v7 1-2, get a=1 v9 3-4', true],
  ['a key flips between new and old', 'put a=1 v1 1-2, put a=2 v2 3-4, get a=2 v2 5-6, get a=1 v1 7-8', false],
  ['a delete restarts the count once', `${timedOutDelete}, put a=2 v1 5-6, put a=3 v2 7-8, get a=3 v2 11-12`, true],
  ['it does so three times', `${timedOutDelete}, put a=2 v40 5-6, put a=3 v30 7-8, put a=4 v20 9-10`, false],
] as const)('within a key: %s', ([, calls, valid]) => {
  expect(check(calls.split(', ').map(parse), false).valid).toBe(valid);
});

it('names the calls whose values and versions need different orders', () => {
  const calls = ['put a=1 v7 1-5', 'put a=2 v8 2-6', 'get a=1 v9 8-9'].map(parse);
  expect(check(calls, false).anomalies.map(({ sentence }) => sentence)).toMatchInlineSnapshot(`
    [
      "No order on "a" explains both the results and the versions of the put of 1 with version 7 (operation #2), the put of 2 with version 8 (operation #3), the get that returned 1 with version 9 (operation #5).",
    ]
  `);
});

it.for([
  ['its own', true],
  ["the store's newest", false],
] as const)('checks a run in which each write returns %s version', async ([, isOwn]) => {
  const { valid } = await runInMemory(getWorkload('register'), 1, ({ networkDelay }) => {
    const values = new Map<string, number>();
    let newest = 0;
    return () => ({
      read: async (key: string) => values.get(key) ?? null,
      write: async (key: string, value: number) => {
        values.set(key, value);
        const own = ++newest;
        await networkDelay();
        return { version: isOwn ? own : newest };
      },
    });
  });
  expect(valid).toBe(isOwn);
});

it.for([5, 1e6])('needs little search for hundreds of indeterminate writes of %i values', (values) => {
  const shape = { keys: ['x'], calls: 2000, values, concurrency: 20, timeouts: 0.3, isGlobal: false };
  expect(check(correctCalls(seededRandom(1), { ...shape, functions: ['get', 'put'] }), false).valid).toBe(true);
});

it('refutes a race without trying every order of earlier indeterminate calls', { tags: 'integration' }, () => {
  const shape = { keys: ['x'], calls: 800, values: 5, concurrency: 10, timeouts: 0.3, isGlobal: false };
  const earlier = correctCalls(seededRandom(1), { ...shape, functions: ['get', 'put', 'cas'] });
  const race = ['put x=8 v907 901-905', 'put x=9 v908 902-906', 'get x=8 v909 908-909'].map(parse);
  expect(check([...earlier, ...race], false).valid).toBe(false);
});

function smallShape(random: Random): Shape {
  return {
    functions: random.pick<Shape['functions']>([
      ['put', 'get'],
      ['put', 'put', 'get', 'delete'],
      ['put', 'put', 'get', 'get', 'cas', 'cas', 'delete'],
      ['acquire', 'release'],
    ]),
    keys: random.pick([['x'], ['x', 'y']]),
    calls: random.integer(5, 10),
    values: random.pick([2, 3, 20]),
    concurrency: random.pick([1, 2, 4]),
    timeouts: random.pick([0, 0.15, 0.3]),
    isGlobal: random.fraction() < 0.4,
  };
}

/** Only versions change, so the values alone stay linearizable. */
function damage(random: Random, call: StoreCall): StoreCall {
  if (call.version === undefined || random.fraction() < 0.5) {
    return call;
  }
  const version = Math.max(0, call.version + random.pick([-2, -1.5, -1, 1, 1.5, 2]));
  return { ...call, version: random.fraction() < 0.3 ? undefined : version };
}

it('passes a correct store, and agrees with the oracle on damaged versions', { tags: 'integration' }, () => {
  const first = testSeed();
  const count = scaled(500);
  const disagreements: number[] = [];
  let invalid = 0;
  for (let seed = first; seed < first + count; seed++) {
    const random = seededRandom(seed);
    const shape = smallShape(random);
    const correct = correctCalls(random, shape);
    const damaged = correct.map((call) => damage(random, call));
    const isInvalid = (calls: StoreCall[]) => check(calls, shape.isGlobal).valid === false;
    const expected = !versionsOracle(damaged, shape.isGlobal);
    if (isInvalid(correct) || isInvalid(damaged) !== expected) {
      disagreements.push(seed);
    }
    invalid += Number(expected);
  }
  expect(disagreements, 'values of RAFT_CHAOS_TEST_SEED').toEqual([]);
  expect(invalid).toBeGreaterThan(count / 10);
});
