// @module-tag integration

import { expect, it } from 'vitest';
import { simulateRun } from '../../src/controller/simulation.ts';
import { specOf, type TestRequest } from '../support/spec.ts';

/**
 * Swarm runs that once revealed a bug, with a description of it. Bugs that can be tested without
 * random runs are tested elsewhere.
 */
const regressions: readonly (readonly [what: string, seed: number, given: TestRequest])[] = [
  [
    'a node answered a change twice, and died of it, when the word of the leader was lost and the entry was not',
    77,
    {
      backend: 'sim',
      workload: 'register',
      nemeses: [
        'network:target=majority:delay=200ms:percent=50:bandwidth=8:every=2:for=1.6',
        'disk:delay=20ms:every=8:for=6.4',
        'clock:target=minority:fault=drift:rate=1.5:jump=1s:every=12:for=9.6',
      ],
      rate: 50,
      concurrency: { count: 20 },
      systemOptions: { 'election-timeout': '80ms..160ms', heartbeat: '20ms', 'snapshot-every': '1000' },
      latencyUs: { link: [10, 50], sync: [500, 30_000] },
    },
  ],
  [
    'a snapshot from the leader took the place of the one before while the state machine was yet to be given that',
    61_645,
    {
      backend: 'sim',
      workload: 'register',
      nemeses: ['partition:shape=halves:every=3:for=2.4'],
      timeLimitMs: 6000,
      rate: 400,
      concurrency: { count: 20 },
      systemOptions: { 'election-timeout': '80ms..160ms', heartbeat: '20ms', 'snapshot-every': '10' },
      latencyUs: { link: [50, 500], sync: [500, 30_000] },
    },
  ],
  [
    'a client that tried to reach a node while it moved was connected to another one, which then answered for it',
    10_138,
    {
      backend: 'sim',
      nodeCount: 3,
      workload: 'sessions',
      nemeses: [
        'kill:every=3:for=0.9',
        'power:target=one:every=3:for=1.8',
        'disk:target=all:delay=200ms:every=3:for=2.4',
        'clock:rate=1.2:jump=60s:every=3:for=1.8',
        'membership:shape=remove:every=2:for=1.6',
        'restart:addresses=new:every=2:for=0.6',
      ],
      timeLimitMs: 6000,
      rate: 10,
      concurrency: { count: 12 },
      systemOptions: { heartbeat: '100ms', 'snapshot-every': '100' },
      latencyUs: { link: [50, 500], sync: [1000, 10_000] },
    },
  ],
  [
    'a node was blamed for giving up a clean shutdown on a slowed disk, and for syncs that were still slow after the healing',
    124,
    {
      backend: 'sim',
      nodeCount: 3,
      nemeses: ['disk:target=all:fault=slow:delay=6000ms:at=1:for=20', 'kill:signal=term:at=2:for=10'],
      timeLimitMs: 25_000,
      rate: 10,
      concurrency: { count: 6 },
      systemOptions: { 'snapshot-every': '1000' },
    },
  ],
  [
    'a removal that had timed out took effect after the heal, and the removed node was blamed for lagging',
    2_001_443,
    {
      backend: 'sim',
      workload: 'lock-set',
      scenario: 'overlap',
      nemeses: ['membership:target=one:shape=replace', 'partition:shape=isolate-one'],
      timeLimitMs: 2400,
      rate: 34,
      concurrency: { count: 20 },
      opTimeoutMs: [960, 960],
      systemOptions: {
        'election-timeout': '60ms..120ms',
        heartbeat: '25ms',
        'request-timeout': '120ms',
        'lease-clock-drift': '0.1',
        'snapshot-every': '10',
        limits:
          'segmentBytes=10000,chunkBytes=16,maxUncommittedBytes=10000,maxEntriesPerMessage=1,maxInflightMessages=1',
        application: 'disk',
      },
      latencyUs: { link: [60, 600], sync: [480, 4800] },
    },
  ],
  [
    'sessions that were opened together after an outage evicted each other, and the system was blamed for the failed sends',
    1_444_716_767,
    {
      backend: 'sim',
      nodeCount: 2,
      workload: 'sessions',
      nemeses: ['disk:fault=eio:delay=20ms:every=10:for=3'],
      timeLimitMs: 30_000,
      rate: 10,
      concurrency: { count: 40 },
      systemOptions: {
        'election-timeout': '160ms..320ms',
        heartbeat: '40ms',
        'snapshot-every': '1000',
        limits:
          'segmentBytes=2000,catchUpBytes=0,chunkBytes=5000,maxUncommittedBytes=10000,maxSessions=1,maxEntriesPerMessage=40,maxInflightMessages=1',
      },
      latencyUs: { link: [1000, 5000], sync: [500, 30_000], read: [1000, 20_000] },
    },
  ],
  [
    'a message to a node that was still starting, on a slow disk, was blamed for not arriving',
    100_073,
    {
      backend: 'sim',
      nodeCount: 7,
      workload: 'set',
      nemeses: ['power:every=2:for=0.6'],
      timeLimitMs: 4000,
      rate: 10,
      concurrency: { count: 14 },
      systemOptions: {
        'election-timeout': '60ms..120ms',
        heartbeat: '20ms',
        'snapshot-every': 'never',
        limits:
          'segmentBytes=50000,catchUpBytes=1000000,chunkBytes=5000,maxUncommittedBytes=10000,maxSessions=1,maxEntriesPerMessage=200,maxInflightMessages=4',
        application: 'deliveries',
      },
      latencyUs: { sync: [500, 30_000], read: [1000, 20_000] },
    },
  ],
  [
    'a node was blamed for refusing a burst, although its state machine had been slow a moment before',
    100_939,
    {
      backend: 'sim',
      nodeCount: 4,
      workload: 'unique-ids',
      nemeses: ['kill:target=leader:signal=term:at=5s:for=500ms'],
      timeLimitMs: 6000,
      rate: 75,
      concurrency: { count: 80 },
      opTimeoutMs: [3840, 3840],
      systemOptions: {
        'election-timeout': '240ms..480ms',
        heartbeat: '100ms',
        'request-timeout': '1s',
        'snapshot-every': '1000',
        application: 'store',
        'apply-delay': '40ms',
      },
      latencyUs: { link: [240, 2400], sync: [1920, 19_200] },
    },
  ],
];

it.each(regressions)('%s (seed %i)', async (_description, seed, request) => {
  const { results } = await simulateRun(specOf(request, seed));
  expect(results.anomalies).toEqual([]);
  expect(results.valid, results.summary).toBe(true);
});
