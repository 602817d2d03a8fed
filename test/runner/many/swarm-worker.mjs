// A fake worker of a swarm. Seed 5 ends its process, and seed 2001 does so in its second run. Seed
// 51 gives a different history each time, seed 151 a longer one, and seed 2000 never ends. Seed
// 3000 has no verdict.
let runCount = 0;

export default function simulate({ spec: { seed } }) {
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
  const operations =
    seed === 151 ? Array(runCount).fill({ f: 'read' }) : [{ f: 'read' }, { f: 'read', value: historySha256 }];
  const outcome = { valid: true, summary: `seed ${seed}`, signatures: [], milestones: [], folder: null };
  const unknown = seed === 3000 && { valid: 'unknown', noVerdict: { code: 'no-verdict', status: 2 } };
  return { outcome: { ...outcome, ...unknown }, historySha256, operations };
}
