import { describe, expect, it } from 'vitest';
import { type Random, seededRandom } from '../../../src/base/random.ts';
import * as api from '../../../src/checker/index.ts';
import { checkLinearizability, getModel } from '../../../src/checker/linearizability/check.ts';
import { mutex } from '../../../src/checker/linearizability/models/mutex.ts';
import type { NewOperation, Operation } from '../../../src/history/operation.ts';

/** A lock that occasionally has two owners. An owner is identified by a name or by its process. */
function randomLock(random: Random, isNamed: boolean): Operation[] {
  const history: Operation[] = [];
  const record = (operation: NewOperation): void => {
    const index = history.length;
    history.push({ index, time: index * 1e9, node: 'n1', key: 'k', ...operation });
  };
  const clients = Array.from({ length: 4 }, (_, process) => ({ process, owner: 0, pending: '', holds: false }));
  let owners = 0;
  for (let turn = 0; turn < 40; turn++) {
    const client = random.pick(clients);
    const { process, pending } = client;
    const isHeld = clients.some(({ holds }) => holds);
    if (pending === '') {
      client.pending = client.holds ? 'release' : 'acquire';
      if (!client.holds) {
        client.owner = ++owners;
      }
    } else if (pending === 'acquire' && isHeld && random.integer(0, 15) > 0) {
      continue;
    } else {
      client.holds = pending === 'acquire';
      client.pending = '';
    }
    const isUnknown = pending === 'release' && random.integer(0, 5) === 0;
    const outcome = isUnknown ? 'info' : 'ok';
    const type = pending === '' ? 'invoke' : outcome;
    record({ process, type, f: pending || client.pending, value: isNamed ? `owner-${client.owner}` : null });
    if (isUnknown) {
      client.process += clients.length;
    }
  }
  return history;
}

it.each([true, false])('reports two owners that really held the lock at the same time (named: %s)', (isNamed) => {
  let reported = 0;
  for (let seed = 1; seed <= 300; seed++) {
    const history = randomLock(seededRandom(seed), isNamed);
    const [anomaly] = checkLinearizability(history, getModel('mutex')).anomalies;
    const message = /^n1 granted k to (.+) at (\d+)\.0 s, while (.+) had held it since (\d+)\.0 s\.$/.exec(
      anomaly?.sentence ?? '',
    );
    if (message === null) {
      continue;
    }
    reported++;
    const [, next, i = '', holder, since = ''] = message;
    const nameOf = ({ value, process }: Operation): unknown => value ?? `process ${process}`;
    const got = [history[Number(since)], history[Number(i)]];
    expect(got.map((each) => each && [each.f, each.type, nameOf(each)])).toEqual([
      ['acquire', 'ok', holder],
      ['acquire', 'ok', next],
    ]);
    const between = history.slice(Number(since), Number(i));
    expect(
      between.filter((each) => each.f === 'release' && nameOf(each) === holder),
      `seed ${seed}`,
    ).toEqual([]);
  }
  expect(reported).toBeGreaterThan(50);
});

describe('a refused acquire', () => {
  const check = (
    ...calls: readonly (readonly [process: number, type: Operation['type'], f: string, value?: unknown])[]
  ) =>
    checkLinearizability(
      calls.map(([process, type, f, value = null], index) => ({ index, process, type, f, value })),
      getModel('mutex'),
    ).valid;
  const acquired = [
    [1, 'invoke', 'acquire'],
    [1, 'ok', 'acquire', 'OK'],
  ] as const;
  const free = [...acquired, [1, 'invoke', 'release'], [1, 'ok', 'release']] as const;

  it('may return null if successful acquires return a status', () => {
    expect(check(...acquired, [2, 'invoke', 'acquire'], [2, 'ok', 'acquire'])).toBe(true);
    expect(check(...free, [2, 'invoke', 'acquire'], [2, 'ok', 'acquire'])).toBe(false);
  });

  it('may be caused by a concurrent or indeterminate acquire', () => {
    const refused = [2, 'ok', 'acquire', false] as const;
    const both = [[2, 'invoke', 'acquire'], [3, 'invoke', 'acquire'], refused, [3, 'ok', 'acquire', false]] as const;
    expect(check(...free, ...both)).toBe(true);
    const leased = [[3, 'invoke', 'acquire'], [3, 'info', 'acquire'], [2, 'invoke', 'acquire'], refused] as const;
    expect(check(...free, ...leased, ...acquired)).toBe(true);
    expect(check(...free, [2, 'invoke', 'acquire'], refused)).toBe(false);
  });
});

it('a write that returned false is indeterminate', () => {
  const after = (read: number): Operation[] =>
    (
      [
        ['invoke', 'write', 1],
        ['ok', 'write', 1],
        ['invoke', 'write', 2],
        ['ok', 'write', false],
        ['invoke', 'read', null],
        ['ok', 'read', read],
      ] as const
    ).map(([type, f, value], index) => ({ index, process: 1, type, f, value }));
  const verdicts = [1, 2, 3].map((read) => checkLinearizability(after(read), getModel('register')).valid);
  expect(verdicts).toEqual([true, true, false]);
});

describe('acquires that wait', () => {
  const waits = (process: number) => ({ process, type: 'invoke', f: 'acquire' });
  const gets = (process: number, version: number) => ({ process, type: 'ok', f: 'acquire', version });
  const releases = (process: number, outcome = 'ok') =>
    ['invoke', outcome].map((type) => ({ process, type, f: 'release' }));

  it.for([
    [6, ['stale-token']],
    [7, ['stale-token']],
    [8, []],
  ] as const)('checks the token %i of a client that waited for the holder of 7', ([token, kinds]) => {
    const history = [[0, 1, 2].map(waits), gets(0, 5), releases(0), gets(1, 7), releases(1), gets(2, token)].flat();
    expect(api.checkLinearizability(history, mutex).anomalies.map(({ kind }) => kind)).toEqual(kinds);
  });

  it('accepts a lower token whose grant may have come first', () => {
    const history = [waits(0), waits(1), releases(2, 'info'), gets(0, 7), releases(0), gets(1, 6)].flat();
    expect(api.checkLinearizability(history, mutex).valid).toBe(true);
  });
});
