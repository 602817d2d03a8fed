import { expect, it } from 'vitest';
import { seededRandom } from '../../../src/base/random.ts';
import { type Attempt, doubtAboutLoad } from '../../../src/controller/settle/baseline.ts';

/**
 * In `results`, o is a served write, x a failed write, and r a served read. One starts each 10 ns.
 */
function attempts(results: string, { durationNs = 15, kind = 'status', status = 500 } = {}): Attempt[] {
  return [...results].map((result, index) => {
    const beginNs = 10 * (index + 1);
    const call = { f: result === 'r' ? 'read' : 'write', node: 'n1', keys: [], beginNs, endNs: beginNs + durationNs };
    const failure = { ...call, invocation: call, kind, status };
    return { call, failure: result === 'x' ? failure : null } as unknown as Attempt;
  });
}

const judge = (baseline: string, closing: Attempt[]) => doubtAboutLoad(attempts(baseline), closing, 0, () => true);
const clean = 'o'.repeat(40);
const degraded = 'oxx'.repeat(40);

it.each([
  ['has lost capacity', clean, attempts(degraded)],
  ['has lost the capacity that it had after warming up', `xxxx${clean}`, attempts(degraded)],
  ['fails operations that overlap no other', '', attempts(degraded, { durationNs: 5 })],
  ['serves only reads', '', attempts('rxx'.repeat(20))],
  ['lets every write of one client time out', '', attempts('rxrxrx', { durationNs: 5, kind: 'timeout' })],
  ['serves nothing', '', attempts('x'.repeat(20))],
])('blames a system that %s', (_, baseline, closing) => {
  expect(judge(baseline, closing)).toBeUndefined();
});

it.each([
  ['failed all along', degraded, attempts(degraded), /^80 of 120 operations had failed/],
  ['takes as long as the baseline to fill its queue', clean, attempts(clean + degraded), /faults later/],
  ['had hardly any load before the fault', 'ooo', attempts(degraded), /faults later/],
  ['has some slow requests', 'o', attempts(degraded, { durationNs: 5, kind: 'timeout' }), /faults later/],
  ['has a quota', clean, attempts('x'.repeat(100), { kind: 'other', status: 429 }), /too many requests/],
  ['sheds load by its rate', degraded, attempts(degraded, { durationNs: 5, status: 503 }), /lower --rate/],
])('does not blame a system that %s', (_, baseline, closing, doubt) => {
  expect(judge(baseline, closing)).toMatch(doubt);
});

// The seed is fixed, because the rule does allow a rare false alarm.
it('does not blame a system whose share of failures has stayed the same', () => {
  const random = seededRandom(1);
  for (let trial = 0; trial < 500; trial++) {
    const share = 0.05 + 0.8 * random.fraction();
    const draw = (length: number) => Array.from({ length }, () => (random.fraction() < share ? 'x' : 'o')).join('');
    expect(judge(draw(random.integer(0, 100)), attempts(draw(150)))).toBeDefined();
  }
});
