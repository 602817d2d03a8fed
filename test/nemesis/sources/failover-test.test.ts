// @module-tag integration

import { expect, it, onTestFinished, vi } from 'vitest';
import type { Clock } from '../../../src/base/ports/clock.ts';
import { statusTimeoutsMs } from '../../../src/cluster/reports.ts';
import { SimCluster } from '../../../src/cluster/sim/sim-cluster.ts';
import { CallMonitor } from '../../../src/controller/monitors/call-monitor.ts';
import { FaultMonitor } from '../../../src/controller/monitors/fault-monitor.ts';
import { SuccessMonitor } from '../../../src/controller/monitors/success-monitor.ts';
import { simulateRun } from '../../../src/controller/simulation.ts';
import { importedTraits } from '../../../src/history/operation-traits.ts';
import { raft } from '../../../src/node/raft.ts';
import { specOf } from '../../support/spec.ts';
import { overlapSpecOf } from './overlap-spec.ts';

function createMonitors(clock: Clock, failoverMs: number) {
  const calls = new CallMonitor(clock, importedTraits, new FaultMonitor());
  const successes = new SuccessMonitor();
  calls.observers.push(successes);
  return { calls, monitor: successes.forFailover(clock, failoverMs) };
}

it('clients count as served only if every kind of operation has succeeded recently', async () => {
  let nowNs = 1;
  const { calls, monitor } = createMonitors({ nowNs: () => nowNs } as Clock, 1000);
  const request = (process: number, f: string, type: 'ok' | 'fail' | 'info') => {
    calls.observe({ process, type: 'invoke', f, node: 'n2' });
    calls.observe({ process, type, f, node: 'n2' });
  };
  expect(monitor.isServed(0, [])).toBe(false);
  request(1, 'read', 'ok');
  expect(monitor.isServed(0, [])).toBe(true);
  expect(monitor.isServed(0, ['n2'])).toBe(false);
  calls.observe({ process: 2, type: 'invoke', f: 'write', node: 'n2' });
  expect(monitor.isServed(0, [])).toBe(false);
  calls.observe({ process: 2, type: 'ok', f: 'write', node: 'n2' });
  expect(monitor.isServed(0, [])).toBe(true);
  nowNs += 3e9;
  expect(monitor.isServed(0, [])).toBe(false);
});

it('a key counts as failing while it is in use, and keeps failing at healthy nodes', () => {
  let nowNs = 1;
  const { calls, monitor } = createMonitors({ nowNs: () => nowNs } as Clock, 1000);
  const write = (key: string, ...types: ('ok' | 'info')[]) => {
    for (const type of types) {
      calls.observe({ process: 1, type: 'invoke', f: 'write', key, node: 'n2' });
      calls.observe({ process: 1, type, f: 'write', key, node: 'n2' });
    }
    return monitor.isKeyFailing([]);
  };
  expect(write('k', 'info', 'info')).toBe(false);
  expect(write('k', 'info')).toBe(true);
  expect(monitor.isKeyFailing(['n2'])).toBe(false);
  expect(write('k', 'ok')).toBe(false);
  expect(write('replaced', 'info', 'info', 'info')).toBe(true);
  nowNs += 6e9;
  expect(write('live', 'ok')).toBe(false);
});

it('hits each suspected leader, although some partitions spare the node that they aim at', async () => {
  const { observer: _observer, tuning: _tuning, noOpEntry: _noOpEntry, status: _status, ...opaque } = raft;
  const definition = { ...opaque, kind: 'replicated' } as const;
  const request = {
    backend: 'sim',
    system: { module: '<other>', definition },
    systemOptions: { heartbeat: '20ms', 'election-timeout': '80ms..160ms' },
    nemeses: ['partition'],
    nodeCount: 3,
    rate: 30,
    timeLimitMs: 18_000,
  } as const;
  const { results } = await simulateRun(specOf(request, 1), { system: definition });
  expect(results.faults.slice(0, 3).map(({ hit }) => hit)).toEqual([['n1'], ['n2'], ['n3']]);
});

/** Returns the overlapping faults of a Raft that does not state its election timeout. */
async function overlappingFaults(electionMs: number, hasStatus: boolean, options = '') {
  const { observer: _observer, tuning: _tuning, noOpEntry: _noOpEntry, status, ...opaque } = raft;
  const definition = { ...opaque, kind: 'replicated', ...(hasStatus && status && { status }) } as const;
  const request = {
    backend: 'sim',
    system: { module: '<other>', definition },
    systemOptions: { heartbeat: `${electionMs / 4}ms`, 'election-timeout': `${electionMs}ms..${2 * electionMs}ms` },
    nemeses: [`pause:target=one${options}`],
    nodeCount: 3,
    rate: 30,
    timeLimitMs: 8000,
  } as const;
  const { results } = await simulateRun(overlapSpecOf(request), { system: definition });
  return results.faults.map((fault) => ({ ...fault, durationMs: (fault.stopTime! - fault.injectedTime!) / 1e6 }));
}

it('measures an election by the status, and scales overlapping faults to it', async () => {
  const [quick, slow] = [await overlappingFaults(80, true), await overlappingFaults(600, true)];
  expect(slow[0]!.hit).toEqual([slow[0]!.leader]);
  expect(slow[0]!.durationMs).toBeGreaterThan(450);
  expect(slow[1]!.startTime).toBeGreaterThan(slow[0]!.stopTime!);
  expect(quick[0]!.durationMs).toBeLessThan(slow[0]!.durationMs);
  expect(quick.length).toBeGreaterThan(2 * slow.length);
});

it('measures an election although the first quick queries of the leader time out', async () => {
  const { call } = SimCluster.prototype;
  let lateCount = 0;
  const spy = vi.spyOn(SimCluster.prototype, 'call');
  onTestFinished(() => spy.mockRestore());
  spy.mockImplementation(function (this: SimCluster, node, request, timeoutMs, ...rest) {
    const isLate = timeoutMs === statusTimeoutsMs.brief && lateCount++ < 6;
    call.call(this, node, request, isLate ? 0 : timeoutMs, ...rest);
  });
  const [first] = await overlappingFaults(600, true);
  expect(first!.hit).toEqual([first!.leader]);
  expect(first!.durationMs).toBeGreaterThan(450);
});

it('hits one node after another until writes stop, if there is no status', async () => {
  const faults = await overlappingFaults(1200, false);
  const search = faults.slice(0, 1 + faults.findIndex(({ durationMs }) => durationMs > 1000));
  expect(search.flatMap(({ hit }) => hit).join()).toMatch(/^n1(,n2(,n3)?)?$/);
});

it('does not exceed the for= of overlapping faults to measure an election', async () => {
  const faults = await overlappingFaults(600, true, ':for=20ms');
  expect(Math.max(...faults.map(({ durationMs }) => durationMs))).toBe(20);
});
