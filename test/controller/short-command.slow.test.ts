import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, it, vi } from 'vitest';
import { run, withDirectory } from '../cli/command-line.ts';

afterEach(() => vi.unstubAllEnvs());

it('ignores the configuration file of a folder only if that would change the run', async () => {
  await withDirectory(async (directory) => {
    const config = "export default { nodes: 1, timeLimit: 1, nemesis: 'none', rate: 10 };";
    writeFileSync(join(directory, 'raft-chaos.config.ts'), config);
    const cli = async (args: string) => JSON.parse((await run([...args.split(' '), '--json'], {}, directory)).stdout);
    const [plain, overriding] = await Promise.all([
      cli('run --backend sim --seed 1'),
      cli('run --backend sim --seed 1 --rate 100'),
    ]);
    expect(plain.command).toBe(
      'raft-chaos run --nemesis none --backend sim --nodes 1 --seed 1 --time-limit 1 --rate 10',
    );
    expect(overriding.command).toMatch(/--time-limit 1 --config none$/);
    expect((await cli(overriding.command.replace('raft-chaos ', ''))).historySha256).toBe(overriding.historySha256);
  });
});
