// The workload for races.mjs, as a user would write it: it knows nothing of bursts.
import { defineWorkload } from 'raft-chaos';
import { defineInvariant } from 'raft-chaos/checker';

const successes = (outputs) => outputs.filter((output) => output === 'yes').length;
const haveBothWon = (outputs) => outputs.includes('yes0') && outputs.includes('yes1');

/** For each handler, whether its outputs for one key prove the race. */
const isBroken = {
  oversell: (outputs) => successes(outputs) > 3,
  voucher: (outputs) => successes(outputs) > 1,
  skew: haveBothWon,
  deadlock: (outputs) => outputs.includes('deadlock'),
  narrow: (outputs) => new Set(outputs).size < outputs.length,
  offset: haveBothWon,
  single: (outputs) => successes(outputs) > 1,
};

/** The option `handler` is a one-based index into these. */
export const handlers = Object.keys(isBroken);

export default defineWorkload({
  name: 'races',
  summary: 'calls one handler',
  options: { handler: 1 },
  start: ({ random, options }) => {
    const f = handlers[options.handler - 1];
    let count = 0;
    // Two handlers have 1,000 keys. The others have three at a time, with ten calls each.
    const nextKey = () =>
      f === 'narrow' || f === 'offset'
        ? random.integer(1, 1000)
        : 1 + ((3 * Math.floor(count++ / 30) + random.integer(0, 2)) % 1000);
    return {
      next: () => ({ f, key: String(nextKey()), value: random.integer(0, 1) }),
      probe: () => ({ f: 'probe', key: '0', value: 0 }),
    };
  },
  operations: {
    probe: (client) => client.call('narrow', 0, 0),
    ...Object.fromEntries(handlers.map((name) => [name, (client, who, { key }) => client.call(name, key, who)])),
  },
  checkers: {
    race: defineInvariant((all) => {
      const succeeded = all.filter(({ outcome, f }) => outcome === 'ok' && f !== 'probe');
      return [...new Set(succeeded.map(({ key }) => key))]
        .map((key) => [key, succeeded.filter((call) => call.key === key)])
        .filter(([, calls]) => isBroken[calls[0].f](calls.map(({ output }) => output)))
        .map(([key, calls]) => ({ kind: 'race', sentence: `${calls[0].f} broke on key ${key}.`, calls }));
    }),
  },
});
