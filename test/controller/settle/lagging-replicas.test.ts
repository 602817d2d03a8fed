// @module-tag integration

import { assert, describe, expect, it, vi } from 'vitest';
import { LoadMonitor } from '../../../src/controller/monitors/load-monitor.ts';
import { defineSystem, Refused, runChaos } from '../../../src/index.ts';
import { withDirectory } from '../../cli/command-line.ts';

/** What n3 has delivered at a time, or `down`. Its `length` is capped by that of the log. */
type Replica = (seconds: number) => { readonly length: number; readonly boot?: number } | 'down';

/** Runs one second of load on a shared log. A `straggler` is a write that commits after 3 s. */
async function run(workload: string, n3: Replica, { straggler = false } = {}) {
  const log: string[] = [];
  const pending: string[] = [];
  let seconds = () => 0;
  /** The length of the log at each read of deliveries after the load. */
  const lengthsRead: number[] = [];

  const stateOf = (node: string) => {
    if (seconds() > 3) {
      log.push(...pending.splice(0));
    }
    const state = node === 'n3' ? n3(seconds()) : { length: log.length };
    if (state === 'down') {
      throw new Refused('down');
    }
    return { boot: state.boot ?? 1, delivered: log.slice(0, state.length) };
  };
  const append = async (node: string, message: string) => {
    stateOf(node);
    if (straggler && message.endsWith('-10')) {
      pending.push(message);
      throw new Error('timeout');
    }
    return log.push(message);
  };

  const system = defineSystem({
    name: 'lagging',
    port: 3000,
    nodes: 3,
    survives: ['partition'],
    simulate: ({ clock, server }) => {
      seconds = () => clock.nowNs() / 1e9;
      return clock.promise((ready) => server.serve({ host: '0.0.0.0', port: 3000 }, () => {}, ready));
    },
    status: async ({ name }) => ({ isLeader: name === 'n1', commitIndex: stateOf(name).delivered.length }),
    clients: {
      'unique-ids': ({ name }) => ({ generate: () => append(name, 'id') }),
      broadcast: ({ name }) => ({
        broadcast: (message) => append(name, message),
        deliveries: async (from) => {
          const { boot, delivered } = stateOf(name);
          if (seconds() > 1.5) {
            lengthsRead.push(log.length);
          }
          return { boot, messages: delivered.slice(from - 1, from + 2) };
        },
      }),
    },
  });
  const usual = { backend: 'sim', nemesis: 'none', timeLimit: '1s', rate: 60, seed: 1 } as const;
  const { details } = await withDirectory((runsDir) => runChaos({ ...usual, system, workload, runsDir }));
  assert('checkers' in details);
  return { ...details, seconds: seconds(), log, lengthsRead };
}

const stuck: Replica = () => ({ length: 20 });

describe.for(['broadcast', 'unique-ids'])('under %s, a replica', (workload) => {
  it('that is stuck is named once, after one timeout, and has not recovered', async () => {
    const { anomalies, checkers, seconds, cause } = await run(workload, stuck);
    expect(cause).toMatch(/^n3 stays behind .* n1 leads/);
    expect(anomalies).toMatchObject([{ kind: 'not-converged', nodes: ['n3'] }]);
    expect(checkers['recovery']?.valid).toBe(false);
    expect(seconds).toBeLessThan(45);
  });

  it.for([
    [1, true],
    [0.1, 'unknown'],
  ] as const)('that gains %d entries a second gives the verdict %s', async ([rate, expected]) => {
    const { valid, summary } = await run(workload, (seconds) => ({ length: rate * seconds }));
    expect(valid, summary).toBe(expected);
  });
});

it('does not blame a replica on a starved machine', async () => {
  let lostMs = 0;
  const spy = vi.spyOn(LoadMonitor.prototype, 'lostMs', 'get').mockImplementation(() => lostMs);
  const { valid, summary, cause } = await run('broadcast', (seconds) => {
    lostMs = 900 * seconds;
    return stuck(seconds);
  }).finally(() => spy.mockRestore());
  expect(valid).toBe('unknown');
  expect(summary).toContain('overloaded');
  expect(cause).toMatch(/^n3 stays behind/);
});

it('waits for a replica that restarts and slowly replays its log', async () => {
  const { checkers, log, seconds } = await run('broadcast', (seconds) =>
    seconds < 10 ? { length: 40 } : { boot: 2, length: 0.8 * (seconds - 10) },
  );
  expect(seconds).toBeGreaterThan(10 + log.length / 0.8);
  expect(checkers['total-order']?.valid).toBe(true);
});

it('reads a message that commits during the final reads on all nodes', async () => {
  const slow: Replica = (seconds) => ({ length: 10 * seconds });
  const { valid, summary, lengthsRead } = await run('broadcast', slow, { straggler: true });
  expect(lengthsRead.at(-1)).toBeGreaterThan(lengthsRead[0]!);
  expect(valid, summary).toBe(true);
});

it('does not wait again for a node that did not recover', async () => {
  const { anomalies, seconds, cause } = await run('broadcast', (now) => (now < 0.5 ? stuck(now) : 'down'));
  expect(cause).toMatch(/status requests to n3 .* clients of n3 get "down"/);
  expect(anomalies).toMatchObject([{ kind: 'no-recovery', nodes: ['n3'] }]);
  expect(seconds).toBeLessThan(35);
});

it('refuses the option reads if the client has no readEnd', async () => {
  await expect(run('broadcast:reads=3', stuck)).rejects.toMatchObject({ code: 'missing-method' });
});
