import { expect, it } from 'vitest';
import { withDirectory } from './command-line.ts';
import { cli, lostAck, partition, widerThan } from './terminal.fixtures.ts';

it('prints the shrunk failure of a swarm in full, and a line for each cause', async () => {
  await withDirectory(async (runs) => {
    const { stdout } = await cli(`${lostAck} ${partition} --seeds 4 --keep-going --shrink 5 --runs-dir ${runs}`);
    const [, invalid] = /(\d+) invalid/.exec(stdout) ?? [];
    expect(stdout.match(/^INVALID /gm)).toHaveLength(1);
    expect(stdout.match(/^ {2}INVALID {2}seed /gm)).toHaveLength(1);
    const counts = [...stdout.matchAll(/(\d+) runs? \(seeds? /g)].map(([, count]) => Number(count));
    expect(counts.reduce((sum, count) => sum + count, 0)).toBe(Number(invalid));
    expect(widerThan(100, stdout)).toEqual([]);
    const [, run, seed] = /failed: +run (\d+), with seed (\d+)\n/.exec(stdout) ?? [];
    expect(Number(seed) - Number(run) + 1).toBe(Number(/seeds: +from (\d+)/.exec(stdout)?.[1] ?? 0));
    expect(stdout).toMatch(/shrunk: +from .*reproduce: +raft-chaos replay .*report\.html\n$/s);
  });
});
