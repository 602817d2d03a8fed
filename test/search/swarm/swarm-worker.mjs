// A fake worker of a swarm. Seed 5 ends its process, and seed 2001 does so in its second run. Seed
// 9 is invalid, seed 51 gives a different history each time, seed 151 a longer one, and seed 2000
// never ends.
let runCount = 0;

export default function executeSwarmTask({ options }) {
  const { seed } = options;
  if (seed === 2000) {
    for (;;) {}
  }
  if (seed === 5 || (seed === 2001 && ++runCount === 2)) {
    setImmediate(() => {
      throw new Error('out of luck');
    });
    return new Promise(() => {});
  }
  const historySha256 = seed === 51 || seed === 151 ? `${seed} ${++runCount} ${Math.random()}` : `${seed}`;
  const empty = { summary: '', anomalies: [], virtualNs: 1, eventCount: 1, livenessWindows: 0 };
  const operations =
    seed === 151 ? Array(runCount).fill({ f: 'read' }) : [{ f: 'read' }, { f: 'read', value: historySha256 }];
  return { options, operations, valid: seed !== 9, historySha256, reachedStates: [], ...empty };
}
