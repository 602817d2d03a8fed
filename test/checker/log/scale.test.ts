import { afterEach, expect, test, vi } from 'vitest';
import { checkTotalOrder } from '../../../src/checker/log/total-order.ts';
import type { Operation } from '../../../src/history/operation.ts';
import { scaled } from '../../support/scale.ts';
import { Script } from '../planted.ts';

afterEach(() => void vi.restoreAllMocks());

const nodes = ['n1', 'n2', 'n3', 'n4', 'n5'];
const batch = 100;

const messages = scaled(40_000, 200_000);

/**
 * Every node is read in batches. A diverged node delivers two messages fewer, so that all its later
 * positions conflict.
 */
function largeHistory(messages: number, split: boolean): readonly Operation[] {
  const script = new Script();
  const log = Array.from({ length: messages }, (_, at) => `m${at + 1}`);
  log.forEach((message, at) => void script.ack(message, at + 1, nodes[at % nodes.length]));
  const short = log.toSpliced(batch, 2);
  for (let from = 1; from <= messages; from += batch) {
    for (const node of nodes) {
      const delivered = split && node === 'n5' ? short : log;
      script.read(node, delivered.slice(from - 1, from - 1 + batch), { from });
    }
  }
  return script.history;
}

/** How often the checker looks something up. */
function lookups(history: readonly Operation[]): number {
  const spies = [
    vi.spyOn(Map.prototype, 'get'),
    vi.spyOn(Map.prototype, 'set'),
    vi.spyOn(Map.prototype, 'has'),
    vi.spyOn(Set.prototype, 'has'),
    vi.spyOn(Set.prototype, 'add'),
  ];
  checkTotalOrder(history);
  const count = spies.reduce((sum, spy) => sum + spy.mock.calls.length, 0);
  vi.restoreAllMocks();
  return count;
}

test.each([false, true])('the work is linear in the length of the history (split: %s)', (split) => {
  const once = lookups(largeHistory(2000, split));
  const twice = lookups(largeHistory(4000, split));
  expect(once).toBeGreaterThan(2000);
  expect(twice).toBeLessThan(2.1 * once);
});

test(`checks ${5 * messages} deliveries`, { tags: 'integration' }, () => {
  const result = checkTotalOrder(largeHistory(messages, false));
  expect(result).toMatchObject({ valid: true, stats: { deliveries: 5 * messages, acknowledged: messages } });
});

test(`checks ${5 * messages} deliveries with one node missing two messages`, { tags: 'integration' }, () => {
  const result = checkTotalOrder(largeHistory(messages, true));
  expect(result.valid).toBe(false);
  expect(result.anomalies.filter(({ kind }) => kind === 'lost')).toMatchObject([
    { nodes: ['n5'], details: { message: 'm101' } },
    { nodes: ['n5'], details: { message: 'm102' } },
  ]);
  const others = result.anomalies.filter(({ kind }) => kind !== 'lost');
  expect(others).toMatchObject([{ kind: 'split-brain', details: { position: 101, last: messages - 2 } }]);
});
