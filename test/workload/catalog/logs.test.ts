// @module-tag integration

import { describe, expect, it } from 'vitest';
import { NotLeader } from '../../../src/system/tested-node.ts';
import { getWorkload } from '../../../src/workload/workloads.ts';
import { type InMemoryEnvironment, runInMemory } from '../in-memory.ts';
import { createLogs, createWatchedStore } from './log-systems.ts';

describe.each([
  { name: 'log', create: createLogs, write: 'send', read: 'poll' },
  { name: 'watch', create: createWatchedStore, write: 'update', read: 'events' },
])('$name', ({ name, create, write, read }) => {
  const workload = getWorkload(name);
  const redirectingOnN2 = (method: string) => (memory: InMemoryEnvironment) => {
    const open = create(memory, false);
    return (node: string) =>
      node === 'n2' ? { ...open(node), [method]: () => Promise.reject(new NotLeader()) } : open(node);
  };

  it.each([1, 9])(
    'accepts a correct system with redirects and %i clients, and reads all nodes',
    async (concurrency) => {
      const settings = { concurrency, keyPrefix: 'run-' };
      const { valid, summary, history, checkers } = await runInMemory(
        workload,
        1,
        redirectingOnN2(write),
        [],
        settings,
      );

      expect(valid, summary).toBe(true);
      expect(new Set(history.filter(({ final }) => final).map(({ node }) => node)).size).toBe(3);
      const writes = history.filter(({ f, type }) => f === write && type === 'ok');
      expect(Object.values(checkers)[0]?.acknowledgedWrites).toBe(writes.length);
      expect(JSON.stringify(history)).not.toMatch(/"([ab]\.)?k\d|"prefix":"(?!run-)/);
    },
  );

  it('is unknown if a node cannot be read', async () => {
    const { valid, anomalies } = await runInMemory(workload, 1, redirectingOnN2(read));
    expect({ valid, anomalies }).toEqual({ valid: 'unknown', anomalies: [] });
  });
});

it('counts each send of a committed transaction as an acknowledged write', async () => {
  const createSystem = (memory: InMemoryEnvironment) => {
    const open = createLogs(memory, false);
    const ignore = async () => {};
    return (node: string) => ({ ...open(node), begin: ignore, commit: ignore, abort: ignore });
  };
  const { history, checkers } = await runInMemory(getWorkload('log'), 1, createSystem, ['transactions']);

  const values = history.filter(({ type }) => type === 'ok').map(({ value }) => value);
  expect(values.flat(2).filter((part) => part === 'send')).toHaveLength(checkers['log']!.acknowledgedWrites!);
});

it('never compacts with a client that cannot', async () => {
  const { valid, history } = await runInMemory(getWorkload('watch'), 1, (memory) => {
    const open = createWatchedStore(memory, false);
    return (node) => ({ ...open(node), compact: undefined });
  });
  expect(valid).toBe(true);
  expect(history.filter(({ f }) => f === 'compact')).toEqual([]);
});
