import { describe, expect, it } from 'vitest';
import { sleep } from '../../../src/base/ports/clock.ts';
import { seededRandom } from '../../../src/base/random.ts';
import { analyzeHistory } from '../../../src/checker/analyze.ts';
import { unlimited } from '../../../src/checker/budget.ts';
import { workloadCheckers } from '../../../src/controller/check/workload-checkers.ts';
import type { Operation } from '../../../src/history/operation.ts';
import { virtualClock } from '../../../src/simulator/world/clock.ts';
import { type Completion, clientExitedCode, type Invocation } from '../../../src/system/tested-node.ts';
import type { LockClient } from '../../../src/system/typed-clients.ts';
import { lock } from '../../../src/workload/catalog/lock.ts';
import { lockSet } from '../../../src/workload/catalog/lock-set.ts';
import { expectNoPrefixStops, specForChecks } from '../../support/prefixes.ts';
import { type InMemoryEnvironment, runInMemory } from '../in-memory.ts';

it('clients always have locks to use, although each lock is replaced after some time', () => {
  const random = seededRandom(1);
  let turn = 0;
  const clock = { ...virtualClock(), nowNs: () => turn * 50e6 };
  const run = lock.start({ keyPrefix: '', nodes: ['n1'], clock, random, options: lock.options ?? {} });
  const holders = new Map<unknown, unknown>();
  const respond = ({ f, key, value }: Invocation): Completion['type'] => {
    if (random.fraction() < 0.01) {
      return 'info';
    }
    if (f === 'acquire' && holders.has(key)) {
      return 'fail';
    }
    if (f === 'acquire') {
      holders.set(key, value);
    } else {
      holders.delete(key);
    }
    return 'ok';
  };
  const inFlight = new Map<number, Invocation>();
  let acquired = 0;
  for (; turn < 20_000; turn++) {
    if (turn === 15_000) {
      acquired = 0;
    }
    const number = random.integer(0, 4);
    const invocation = inFlight.get(number);
    if (invocation === undefined) {
      const next = run.next({ number, node: 'n1', busyClients: inFlight.size, elapsedMs: turn, random });
      if (typeof next === 'object') {
        inFlight.set(number, next);
      }
      continue;
    }
    inFlight.delete(number);
    const type = respond(invocation);
    if (type === 'ok' && invocation.f === 'acquire') {
      acquired++;
    }
    run.completed?.(invocation, { type }, number);
  }
  expect(acquired).toBeGreaterThan(500);
});

/**
 * A lock service in which clients queue for a lock. A lock is released some time after its client
 * was closed.
 */
function sessionLocks(
  { clock, random, networkDelay }: InMemoryEnvironment,
  hasSecondOwners: boolean,
): () => LockClient {
  const holders = new Map<string, object>();
  return () => {
    const session = { isClosed: false };
    const isTaken = (name: string): boolean => holders.has(name) && !(hasSecondOwners && random.fraction() < 0.01);
    return {
      acquire: async (name) => {
        await networkDelay();
        while (isTaken(name) && !session.isClosed) {
          await sleep(clock, 5);
        }
        if (session.isClosed) {
          throw new Error('session closed');
        }
        holders.set(name, session);
        await networkDelay();
        return true;
      },
      release: async (name) => {
        await networkDelay();
        if (holders.get(name) !== session && !hasSecondOwners) {
          throw new Error('held by another owner');
        }
        holders.delete(name);
        await networkDelay();
      },
      close: () => {
        session.isClosed = true;
        clock.setTimer(random.integer(0, 1000), () => {
          for (const [name, holder] of holders) {
            if (holder === session) {
              holders.delete(name);
            }
          }
        });
      },
    };
  };
}

describe.each([lock, lockSet])('session locks in the workload $name', (workload) => {
  it('are accepted if clients are closed after lost responses', { tags: 'integration' }, async () => {
    const { valid, summary, history } = await runInMemory(workload, 1, (memory) => sessionLocks(memory, false));
    expect(valid, summary).toBe(true);
    expect(history.filter(({ error }) => error?.message === 'held by another owner')).toEqual([]);
    expectNoPrefixStops(specForChecks(workload.name), history);
  });

  it('are rejected if one has two owners', { tags: 'integration' }, async () => {
    const { valid, anomalies } = await runInMemory(workload, 1, (memory) => sessionLocks(memory, true));
    expect(valid).toBe(false);
    expect(anomalies[0]?.sentence).toMatch(
      /^n\d granted k\d+ to owner-\d+ at [\d.]+ s, while owner-\d+ had held it since [\d.]+ s\.$/,
    );
  });
});

describe('no anomaly is reported', () => {
  /**
   * Checks operations written as `2 acquire fail held`: the process, the call, its result and the
   * error code.
   */
  const verdict = (...operations: readonly string[]) => {
    const history = operations.map((text, index): Operation => {
      const [process, f = '', type = 'invoke', code] = text.split(' ');
      const error = code === undefined ? {} : { error: { code, message: '' } };
      return {
        index,
        process: Number(process),
        f,
        type: type as Operation['type'],
        key: 'k',
        value: `owner-${process}`,
        ...error,
      };
    });
    return analyzeHistory(history, workloadCheckers(lock, {})).checkers['linearizability']?.valid;
  };
  const acquired = ['1 acquire', '1 acquire ok'];
  const free = [...acquired, '1 release', '1 release ok'];

  it('for refusing concurrent clients, unlike for refusing a single one', () => {
    expect(verdict(...free, '2 acquire', '3 acquire', '2 acquire fail held', '3 acquire fail held')).toBe(true);
    expect(verdict(...free, '2 acquire', '2 acquire fail held')).toBe(false);
  });

  it('for refusing a client after another one got no response', () => {
    expect(verdict(...free, '2 acquire', '2 acquire info timeout', '3 acquire', '3 acquire fail held')).toBe(true);
  });

  it('for releasing the lock of a client that died or was closed', () => {
    const taken = [...acquired, '2 acquire', '2 acquire ok'];
    expect(verdict(...taken, '1 release', '1 release info client-ended')).toBe(true);
    expect(verdict(...taken, '1 acquire', '1 acquire info timeout')).toBe(true);
    expect(verdict(...taken, '1 release', '1 release info timeout')).toBe(false);
  });
});

it.each([
  [7, ['stale-token']],
  [8, []],
])('after a holder of token 7 dies, a grant of %i has the anomalies %j', (version, kinds) => {
  const operations = [
    { type: 'invoke', process: 0, f: 'acquire', value: 'a' },
    { type: 'ok', process: 0, f: 'acquire', value: 'a', version: 7 },
    { type: 'invoke', process: 0, f: 'release', value: 'a' },
    { type: 'info', process: 0, f: 'release', value: 'a', error: { code: clientExitedCode, message: 'exited' } },
    { type: 'invoke', process: 1, f: 'acquire', value: 'b' },
    { type: 'ok', process: 1, f: 'acquire', value: 'b', version },
  ] as const;
  const history = operations.map((operation, index) => ({ ...operation, index }));
  const { anomalies } = lock.checkers['linearizability']!(history, { guarantee: undefined, budget: unlimited });
  expect(anomalies.map(({ kind }) => kind)).toEqual(kinds);
});
