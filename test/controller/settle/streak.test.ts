// The closing load, against a scripted store: two nodes, ten operations a second, and a recovery
// timeout of 30 s. Each row that breaks the rule is followed by a near miss.

import { expect, it } from 'vitest';
import type { Timer } from '../../../src/base/ports/clock.ts';
import { checkSettled, settleWarnings } from '../../../src/checker/health/liveness.ts';
import type { ClientCall } from '../../../src/controller/monitors/call-monitor.ts';
import { loadIsServed } from '../../../src/controller/settle/load.ts';
import { settle } from '../../../src/controller/settle/settle.ts';
import { Streak } from '../../../src/controller/settle/streak.ts';
import { importedTraits as traits } from '../../../src/history/operation-traits.ts';
import { fakeRun, recordRecovery } from './fake-run.ts';

const errors = {
  /** No load makes a service respond like this at once. */
  crash: { code: 'client-error', message: 'status 500', status: 500 },
  timeout: { code: 'timeout', message: 'timed out' },
  quota: { code: 'client-error', message: 'status 429', status: 429 },
  busy: { code: 'client-error', message: 'status 423', status: 423 },
  declared: { code: 'client-error', message: 'status 503', status: 503 },
  conflict: { code: 'conflict', message: 'try again' },
};

interface Request {
  /** Counts the requests from 1. */
  readonly nth: number;
  readonly seconds: number;
  readonly node: string;
  readonly f: string;
  readonly key: string;
  /** Whether it is sent on its own, and not as a part of the load. */
  readonly isSingle: boolean;
}

type Store = (request: Request) => keyof typeof errors | false;

interface Setup {
  /** The calls before the first fault: o is a served operation, and x a timeout. */
  readonly baseline?: string;
  readonly remissionSeconds?: number;
  readonly kinds?: readonly string[];
  readonly rate?: number;
  readonly loadCount?: number;
  readonly keyOf?: (nth: number) => string;
}

function callOf({ seconds, node, f, key }: Omit<Request, 'nth' | 'isSingle'>, error: ReturnType<Store>): ClientCall {
  const invocation = { type: 'invoke', process: 0, f, key, node } as const;
  const completion = error
    ? { ...invocation, type: 'info' as const, error: errors[error] }
    : { ...invocation, type: 'ok' as const };
  const times = { beginNs: seconds * 1e9, endNs: seconds * 1e9 };
  return {
    invocation,
    completion,
    node,
    f,
    keys: [key],
    isWrite: true,
    outcome: traits.outcomeOf(completion),
    ...times,
  };
}

async function close(
  store: Store,
  {
    baseline = '',
    remissionSeconds = 0,
    kinds = ['read', 'write'],
    rate = 10,
    loadCount = 600,
    keyOf = (nth) => `k${nth % 5}`,
  }: Setup = {},
) {
  let listener = (_: ClientCall) => {};
  let timer: Timer | undefined;
  let count = 0;
  const send = (nodes: readonly string[], isSingle: boolean) => {
    const nth = ++count;
    const target = { node: nodes[nth % nodes.length]!, f: nth % 3 === 0 ? 'read' : 'write', key: keyOf(nth) };
    const request = { ...target, nth, isSingle, seconds: clock.nowNs() / 1e9 };
    listener(callOf(request, store(request)));
  };
  const sendAtRate = (nodes: readonly string[]) => {
    timer = clock.setTimer(1000 / rate, () => {
      send(nodes, false);
      sendAtRate(nodes);
    });
  };

  const { run, clock, history } = fakeRun({
    traits,
    failingKeys: new Set(),
    options: {
      recoveryTimeoutMs: 30_000,
      timeLimitMs: 60_000,
      opTimeoutMs: [1000, 1000],
      rate,
      system: { kind: 'service', expectedErrors: [/503/] },
    },
    calls: {
      loadCount,
      loadKinds: new Set(kinds),
      mayBeSlow: ({ f, completion }: ClientCall) => completion.error?.code === 'timeout' && !kinds.includes(f),
      longestRemissionNs: remissionSeconds * 1e9,
      baseline: [...baseline].map((result) =>
        callOf({ seconds: 0, node: 'n1', f: 'write', key: 'k0' }, result === 'x' && 'timeout'),
      ),
      subscribe: (subscriber: typeof listener) => {
        listener = subscriber;
        return () => {};
      },
    },
    clients: {
      resume: ({ nodes }: { nodes: readonly string[] }) => (nodes.length === 1 ? send(nodes, true) : sendAtRate(nodes)),
      stop: async () => timer?.cancel(),
    },
  });
  recordRecovery(run);
  await clock.drive(settle(run, [loadIsServed(run)]));
  const { valid, reason } = checkSettled('recovery', history);
  return { valid, reason, count, keys: [...run.failingKeys], warnings: settleWarnings(history) };
}

/** Fails until the recovery timeout is over, and then `lateCount` more times. */
function failsLate(lateCount: number): Store {
  let left = lateCount;
  return ({ seconds }) => (seconds < 30.1 || left-- > 0) && 'crash';
}

const flaps =
  (upSeconds: number): Store =>
  ({ seconds }) =>
    seconds % (upSeconds + 1) >= upSeconds && 'crash';
const overloaded: Store = ({ nth, isSingle }) => !isSingle && nth % 7 > 2 && 'timeout';
const rareKey: Setup = { rate: 100, keyOf: (nth) => (nth % 99 === 0 ? 'rare' : 'common') };
const clean = 'o'.repeat(60);

it.each<[string, boolean | 'unknown', Store, Setup?]>([
  ['fails three times after the timeout', false, failsLate(3)],
  ['fails twice after the timeout', true, failsLate(2)],

  ['fails from the last operation of the first streak on', false, ({ nth }) => nth >= 132 && 'crash'],
  ['fails only later', true, ({ nth }) => nth > 134 && 'crash'],

  ['fails once, and then before each retry is complete', false, ({ nth }) => nth % 250 === 1 && 'crash'],
  ['fails once, and then after a retry of twice the size', true, ({ nth }) => nth % 270 === 1 && 'crash'],

  ['works for 20 s at a time, as it did between the faults', false, flaps(20), { remissionSeconds: 20 }],
  ['would fail after 20 s, but never worked for over 5 s and then failed', true, flaps(20), { remissionSeconds: 5 }],

  ['has never failed yet, but works for only 1.4 s at a time', false, flaps(1.4), { rate: 200 }],
  ['would fail after 1.6 s', true, flaps(1.6), { rate: 200 }],
  ['would fail after 1.4 s, but had load for only 1 s', true, flaps(1.4), { rate: 200, loadCount: 200 }],

  [
    'fails once, and then every 9 s',
    false,
    (request) => (request.nth === 1 ? 'crash' : flaps(8)(request)),
    { rate: 100 },
  ],
  [
    'fails once, and then every 12 s',
    true,
    (request) => (request.nth === 1 ? 'crash' : flaps(11)(request)),
    { rate: 100 },
  ],

  ['has only a declared error for one kind', false, ({ f }) => f === 'read' && 'declared'],
  [
    'has only a declared error for one kind on a node',
    false,
    ({ f, node }) => f === 'write' && node === 'n2' && 'declared',
  ],
  [
    'has only a declared error for one kind on a key',
    false,
    ({ f, key }) => f === 'write' && key === 'k2' && 'declared',
  ],
  ['has only a declared error for a rare key', false, ({ key }) => key === 'rare' && 'declared', rareKey],
  ['has a declared error for a rare key only once', true, ({ nth }) => nth === 99 && 'declared', rareKey],
  ['serves that kind after 29 s', true, ({ f, seconds }) => f === 'read' && seconds < 29 && 'declared'],
  ['never served that kind before', true, ({ f }) => f === 'read' && 'declared', { kinds: ['write'] }],
  ['has only conflicts for one kind', false, ({ f }) => f === 'write' && 'conflict'],
  ['has only conflicts on one key', true, ({ key }) => key === 'k2' && 'conflict'],

  ['fails under a load that it bore before', false, overloaded, { baseline: clean }],
  ['failed under that load before, too', 'unknown', overloaded, { baseline: `${clean}x${'o'.repeat(50)}` }],
  ['had that load too briefly before', 'unknown', overloaded, { baseline: 'oooooooo' }],
  [
    'bears that load after a rest',
    'unknown',
    (request) => request.seconds < 40 && overloaded(request),
    { baseline: clean },
  ],
  ['fails single operations too', false, ({ nth }) => nth % 7 > 2 && 'busy', { baseline: 'oooooooo' }],
  ['is late with some single operations', 'unknown', ({ nth }) => nth % 7 > 2 && 'timeout', { baseline: 'oooooooo' }],
  ['is late with all reads', false, ({ f }) => f === 'read' && 'timeout', { baseline: 'oooooooo' }],
  ['has never served a read in time', 'unknown', ({ f }) => f === 'read' && 'timeout', { kinds: ['write'] }],
  ['says that it gets too many requests', 'unknown', ({ nth }) => nth % 7 > 2 && 'quota', { baseline: clean }],
  ['fails single operations, as it did before', 'unknown', ({ nth }) => nth % 7 > 2 && 'timeout', { baseline: 'oxox' }],
  ['failed before, but now serves no read at all', false, ({ f }) => f === 'read' && 'timeout', { baseline: 'oxox' }],
])('if a store %s, valid is %s', async (_, valid, store, setup) => {
  const result = await close(store, setup);
  expect(result.valid, result.reason).toBe(valid);
});

it('takes one sample of a healthy store, and a second for a kind that the first has missed', async () => {
  expect(await close(() => false)).toMatchObject({ count: 132, warnings: [] });
  expect(await close(() => false, { kinds: ['write', 'cas'] })).toMatchObject({
    valid: true,
    count: 264,
    warnings: [expect.stringMatching(/^no cas succeeded/)],
  });
});

it.each([
  [100, 100],
  [10, 66],
])('after a load of only %i operations, takes a sample of %i', async (loadCount, count) => {
  expect(await close(() => false, { loadCount })).toMatchObject({ valid: true, count });
});

it('takes a second sample for a node that has served nothing', () => {
  const streak = new Streak({
    sampleSize: 132,
    nodes: ['n1', 'n2'],
    kinds: new Set(),
    isRetry: false,
    minDurationMs: 0,
    maxDurationMs: 1,
  });
  const sizes = ['n1', 'n2'].map((node) => {
    streak.add({ call: callOf({ seconds: 0, node, f: 'write', key: 'k0' }, false), result: 'served' });
    return streak.size;
  });
  expect(sizes).toEqual([264, 132]);
});

it('keeps the key of a failed operation in use', async () => {
  expect((await close(({ nth }) => nth === 2 && 'crash')).keys).toEqual(['k2']);
});
