import { expect, it } from 'vitest';
import { excuseOf } from '../../../src/checker/health/excuses.ts';

type Fault = Parameters<typeof excuseOf>[0];

const paused: Fault = { hit: ['n1'], effects: [{ kind: 'paused', nodes: ['n1'] }] };
const delay = (delayMs: number): Fault => ({
  hit: ['n1'],
  effects: [{ kind: 'degraded', nodes: ['n1'], isSlow: true }],
  target: { fault: 'delay', delayMs },
});
const snapshot = { hit: ['n1'], action: { name: 'snapshot', node: 'n1' } };

it.each<[string, Fault, string]>([
  ['a pause', paused, 'failure'],
  ['a pause that nothing noticed', { ...paused, unnoticed: true }, 'nothing'],
  ['a slow disk', { effects: [{ kind: 'slow-disk', nodes: ['n1'] }] }, 'failure'],
  ['a delay of 20 ms', delay(20), 'slowness'],
  ['a delay of 21 ms', delay(21), 'failure'],
  ['a quick action', { ...snapshot, busyNs: 0.9e9 }, 'nothing'],
  ['a slow action', { ...snapshot, busyNs: 1e9 }, 'slowness'],
  ['an action that is still running', snapshot, 'slowness'],
  ['a crash inside an action', { ...snapshot, action: { ...snapshot.action, fault: 'kill' }, busyNs: 0 }, 'failure'],
])('classifies %s for its own nodes only', (_, fault, excuse) => {
  expect([excuseOf(fault), excuseOf(fault, ['n1', 'n2']), excuseOf(fault, ['n2', 'n3'])]).toEqual([
    excuse,
    excuse,
    'nothing',
  ]);
});
