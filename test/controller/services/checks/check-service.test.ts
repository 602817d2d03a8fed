import { describe, expect, it } from 'vitest';
import {
  failedRequests,
  groupErrors,
  requestsOf,
  type ServerErrors,
} from '../../../../src/checker/health/failed-requests.ts';
import { MachineLoad } from '../../../../src/checker/health/machine.ts';
import { rulesOf } from '../../../../src/controller/kinds.ts';
import { delayToleranceOf } from '../../../../src/controller/monitors/load-monitor.ts';
import type { FaultEffect } from '../../../../src/history/fault-events.ts';
import type { NewOperation, OperationError } from '../../../../src/history/operation.ts';
import { specOf } from '../../../support/spec.ts';

type Call = readonly (NewOperation & { readonly time: number })[];

let processCount = 0;

function request(atS: number, error?: OperationError, forS = 0.01, f = 'generate'): Call {
  const common = { process: processCount++, f, node: 'n1' };
  return [
    { ...common, type: 'invoke', time: atS * 1e9 },
    { ...common, time: (atS + forS) * 1e9, ...(error ? { type: 'info', error } : { type: 'ok' }) },
  ];
}

function event(f: string, atS: number, value: unknown, forS = 0): Call {
  return [
    { process: 'nemesis', type: 'invoke', f, value, time: atS * 1e9 },
    { process: 'nemesis', type: 'info', f, value, time: (atS + forS) * 1e9 },
  ];
}

/** Every nemesis has the same name here, because only its effects count. */
function fault(effect: FaultEffect, fromS: number, untilS: number, evidence: object = {}): Call {
  const name = `fault-${processCount++}`;
  return [
    ...event('start-any', fromS, { fault: name, effects: [effect] }),
    ...event('stop-any', untilS, { fault: name, ...evidence }),
  ];
}

const down = (...nodes: string[]): FaultEffect => ({ kind: 'down', nodes, by: 'kill' });
const paused: FaultEffect = { kind: 'paused', nodes: ['db'] };
const damage = (node: string) =>
  fault({ kind: 'faulty-disk', nodes: [node] }, 2, 3, { effects: [{ kind: 'damaged', nodes: [node] }] });

const status = (code: number, body = 'oops') => ({
  code: 'client-error',
  message: `GET /: status ${code}, "${body}"`,
  status: code,
});
const timeout = { code: 'timeout', message: 'n1 did not respond within 2000 ms' };
const reset = { code: 'connection-lost', message: 'socket hang up' };
const errorsFrom = (atS: number, length: number) => Array.from({ length }, (_, n) => request(atS + n, status(500)));

/** The node serves its first request at 1 s, and its last at 200 s. */
function check(calls: readonly Call[], fields: object = {}, serverErrors?: ServerErrors) {
  const program = { simulate: async () => undefined, port: 80 };
  const clients = { 'unique-ids': () => ({ generate: async () => 1 }) };
  const dependencies = { db: program, cache: { ...program, optional: true } };
  const definition = { ...program, name: 'small', nodes: 1, clients, dependencies, ...fields };
  const spec = specOf({ backend: 'sim', system: { module: './small.ts', definition }, nemeses: [] }, 1);
  const history = [request(1), ...calls, request(200)]
    .flat()
    .sort((a, b) => a.time - b.time)
    .map((operation, index) => ({ ...operation, index }));

  const machine = new MachineLoad(history, delayToleranceOf(spec));
  const failures = () => failedRequests(requestsOf(history), serverErrors, (text) => text);
  const checks = rulesOf(spec.system.kind).check?.(spec, { history, machine, failures }) ?? {
    results: {},
    warnings: [],
  };
  const anomalies = Object.values(checks.results).flatMap((result) => result?.anomalies ?? []);
  return { ...checks, errors: groupErrors(failures(), -1), kinds: [...new Set(anomalies.map(({ kind }) => kind))] };
}

const lateWrites = fault({ kind: 'delaying', nodes: ['db'] }, 0, 10);
const cacheDown = fault(down('cache'), 2, 20);
const cacheCutOff = fault({ kind: 'cut', links: [{ from: 'n1', to: 'cache' }] }, 2, 20);
const load = { timersLateMs: { n1: 1500 }, processorWaitMs: {}, diskWriteMs: {}, pressurePercent: null };
const busy = event('machine-load', 5, load, 1);

describe('an error of a service', () => {
  it.each<[string, string, readonly Call[]]>([
    ['a 500', 'error', [request(5, status(500))]],
    ['a reset', 'error', [request(5, reset)]],
    ['before the fault', 'error', [request(5, status(503)), fault(down('db'), 6, 7)]],
    ['long after the fault', 'error', [fault(down('db'), 2, 3), ...errorsFrom(40, 1)]],
    ['long after a slow disk', 'error', [fault({ kind: 'slow-disk', nodes: ['n1'] }, 2, 3), ...errorsFrom(40, 1)]],
    ['during a fault that touched nothing', 'error', [fault(paused, 2, 9, { unnoticed: true }), ...errorsFrom(5, 1)]],
    ['while the cache is down', 'error', [cacheDown, request(9, status(500))]],
    ['while the cache is cut off', 'timeout', [cacheCutOff, request(9, timeout, 2)]],
    ['a quick 500 on a busy machine', 'error', [busy, request(5, status(500))]],
  ])('is an anomaly: %s', (_, kind, calls) => expect(check(calls).kinds).toEqual([`unexplained-${kind}`]));

  it.each<[string, readonly Call[]]>([
    ['among quick responses', [request(5, timeout, 2)]],
    ['long after an overload', [request(2, undefined, 1), request(60), request(61, timeout, 2)]],
    ['long after a fault', [fault(paused, 2, 3), request(61, timeout, 2)]],
    ['without the cache, as it did with it', [request(1.1, timeout, 0.5), cacheCutOff, request(9, timeout, 2)]],
  ])('leaves the verdict unknown if it is a timeout %s', (_, calls) => {
    expect(check(calls).results['errors']).toMatchObject({ valid: 'unknown', anomalies: [] });
  });

  it.each<[string, readonly Call[]]>([
    ['a 4xx', [request(5, status(429))]],
    ['at the start', [request(0.5, status(503))]],
    ['in a route that may still be connecting', [request(5, status(500, 'TypeError: fetch failed'), 0.01, 'read')]],
    ['on a node that never recovers', [request(201, status(503))]],
    ['in flight when the fault begins', [request(5, timeout, 2), fault(paused, 6, 7)]],
    ['backing off after a long outage', [fault(down('db'), 2, 42), ...errorsFrom(120, 20)]],
    ['long after damage to the database', [damage('db'), ...errorsFrom(90, 1)]],
    ['a refusal after a retry', [request(5, { ...status(503), refused: true })]],
    ['just before a crash', [request(5, reset), event('node-crash', 6, { node: 'n1', exitCode: 1, output: '' })]],
    ['in an overload that never ends', [request(2, undefined, 1), request(61, timeout, 2)]],
    [
      'in a lasting overload that only another kind of operation showed',
      [request(2, undefined, 1).map((operation) => ({ ...operation, f: 'other' })), request(61, timeout, 2)],
    ],
    ['a keep-alive race', [request(5, { ...reset, idleConnection: true })]],
    ['timeouts under late writes', [lateWrites, request(5, timeout, 2), request(5, status(504))]],
    ['a hidden timeout, and its breaker', [lateWrites, request(5, status(500), 0.25), request(6, status(500))]],
    ['a timeout on a busy machine', [busy, request(5, timeout, 2)]],
    ['a wait for a lock', [request(2, undefined, 0.01, 'acquire'), request(5, timeout, 2, 'acquire')]],
    ['as the cache leaves', [cacheDown, request(4, status(500))]],
    ['while the database is down too', [fault(down('cache', 'db'), 2, 20), request(9, status(500))]],
  ])('is explained: %s', (_, calls) => expect(check(calls).results['errors']?.valid).toBe(true));

  it.each([
    ['a deadlock', 1, { database: { sqlState: '40P01', message: 'Verklemmung' } }, ['unexplained-error']],
    ['a lock timeout', 0.01, { database: { sqlState: '55P03', message: 'Zeitüberschreitung' } }, []],
    ['a slow error that mentions a deadlock', 1, { logged: 'Error: gave up to avoid a deadlock' }, []],
    ['a quick error that mentions a timeout', 0.01, { logged: 'TypeError: no timeout' }, ['unexplained-error']],
  ])('under late writes depends on its SQLSTATE, not on its wording: %s', (_, forS, details, kinds) => {
    const response = { time: 5.005e9, request: 'GET /', status: 500, ...details };
    expect(check([lateWrites, request(5, status(500), forS)], {}, new Map([['n1', [response]]])).kinds).toEqual(kinds);
  });

  it('is not excused by damage to a node that shares nothing with its own', () => {
    const withDamage = (node: string) =>
      check([damage(node), ...errorsFrom(90, 1), event('connections', 201, [])], {
        dependencies: {},
      });
    expect([withDamage('n1').kinds, withDamage('n2').kinds]).toEqual([[], ['unexplained-error']]);
  });

  it('is counted by its excuse, and leaves the check untested', () => {
    const resultOf = (calls: readonly Call[]) => check(calls).results['errors']!;
    expect(resultOf([request(0.5, reset), fault(paused, 2, 3), ...errorsFrom(4, 3)])).toMatchObject({
      valid: true,
      untested: true,
      stats: { errors: 4, excused: { 'F1 (any)': 3, 'the start of n1': 1 } },
    });
    expect(resultOf([fault(paused, 2, 3)]).untested).toBeUndefined();
  });

  it('is a warning if it is a timeout under overload', () => {
    const { kinds, warnings } = check([request(4, undefined, 1), request(5, timeout, 2)]);
    expect([kinds.length, warnings.length]).toEqual([0, 1]);
  });

  it('is a warning under overload if it is a slow 500, unless that is a deadlock', () => {
    const calls = [request(4, undefined, 1), request(5, status(500), 1)];
    expect(check(calls)).toMatchObject({ kinds: [], warnings: [expect.stringContaining('lower --rate')] });
    const deadlock = { time: 5.5e9, request: 'GET /', status: 500, database: { sqlState: '40P01', message: '' } };
    expect(check(calls, {}, new Map([['n1', [deadlock]]])).kinds).toEqual(['unexplained-error']);
  });

  it('is counted as not checked if its meaning is unknown', () => {
    const { results } = check([request(5, { code: 'client-error', message: 'fetch failed' })]);
    expect(results['errors']).toMatchObject({ valid: true, untested: true, stats: { notChecked: 1 } });
  });

  it('may be expected, by what the service has logged, and is still listed', () => {
    const logged = { time: 5.005e9, request: 'GET /', status: 500, logged: 'Error: conflict k7', source: 'db.js:3' };
    const { kinds, errors } = check(errorsFrom(5, 1), { expectedErrors: [/conflict/] }, new Map([['n1', [logged]]]));
    expect(kinds).toEqual([]);
    expect(errors).toEqual([
      {
        message: expect.stringMatching(/status 500.*conflict #$/),
        example: expect.stringMatching(/conflict k7$/),
        status: 500,
        source: 'db.js:3',
        count: 1,
      },
    ]);
  });

  it('is only listed in a replicated system, even in one that expects other errors', () => {
    const { results, errors } = check(errorsFrom(5, 1), {
      kind: 'replicated',
      dependencies: {},
      expectedErrors: [/busy/],
    });
    expect(results).toEqual({});
    expect(errors).toMatchObject([{ count: 1 }]);
  });
});

describe('a request that is lost in a graceful shutdown', () => {
  const value = { node: 'n1', durationNs: 1e9, closedServer: true, wasKilled: false, handles: [] };
  const calls = (unansweredNs: readonly number[]) => [
    fault({ kind: 'restarted', nodes: ['n1'], by: 'term' }, 5, 7),
    request(4.5, reset, 1),
    event('shutdown', 6, { ...value, unansweredNs }),
  ];

  it('is an anomaly if it was accepted', () => expect(check(calls([-0.4e9])).kinds).toEqual(['dropped-request']));
  it('is none if it was on its way', () => expect(check(calls([])).kinds).toEqual([]));
  it('is none after another fault', () => expect(check([fault(paused, 2, 3), ...calls([-0.4e9])]).kinds).toEqual([]));
});

describe('a node that outlasts the final SIGTERM', () => {
  const value = { node: 'n1', durationNs: 30e9, closedServer: true, wasKilled: true, handles: [], unansweredNs: [] };
  const checkWith = (withStalledConnection: readonly string[]) =>
    check([
      fault(paused, 2, 3),
      event('final-shutdown', 200, { withStalledConnection }),
      event('shutdown', 230, value),
    ]);

  it('is an anomaly, even after a fault', () => expect(checkWith([]).kinds).toEqual(['shutdown-timeout']));
  it('is a warning if TCP keeps it waiting', () =>
    expect(checkWith(['n1'])).toMatchObject({ kinds: [], warnings: [expect.stringContaining('half-open')] }));
});

it.each([
  ['n1', { valid: true, hasCaveat: true }],
  ['n2', { valid: false }],
])('a late exit of n1 after a timeout on %s gives %j', (node, expected) => {
  const value = { node: 'n1', durationNs: 30e9, closedServer: true, wasKilled: true, handles: [], unansweredNs: [] };
  const backlog = request(2, timeout, 2).map((operation) => ({ ...operation, node }));
  const signal = fault({ kind: 'restarted', nodes: ['n1'], by: 'term' }, 5, 36);
  expect(check([backlog, signal, event('shutdown', 35, value)]).results['shutdowns']).toMatchObject(expected);
});
