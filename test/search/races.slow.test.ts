import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { run, withDirectory } from '../cli/command-line.ts';
import { needsPostgres } from '../support/needs.ts';
import { root } from '../support/pages.ts';
import { runWithPostgres } from '../support/postgres-world.ts';

describe('late writes', () => {
  it.runIf(needsPostgres())('stay hidden while they wait, and get the usual responses', async () => {
    const program = join(root, 'test/simulator/databases/programs/writes.mjs');
    const usual = await runWithPostgres(program, { server: 'installed' });
    expect(usual.filter((line) => line.startsWith('visible'))).toHaveLength(5);
    for (const point of ['run', 'commit'] as const) {
      const late = await runWithPostgres(program, {
        server: 'installed',
        nextWriteDelay: (points) => ({ before: points.includes(point) ? point : 'run', delayMs: 100 }),
      });
      expect(late).toEqual(usual.map((line) => line.replace('visible', 'hidden')));
    }
  });
});

describe.runIf(needsPostgres())('a swarm', () => {
  it.each([
    [
      1,
      /`SELECT stock FROM items WHERE id = ('\d+')`.* Then B commits `UPDATE items SET stock = stock - 1 WHERE id = \1`/,
    ],
    [4, /`UPDATE pairs .*` .*is aborted by a deadlock, and then .*`UPDATE pairs /],
    [7, /`INSERT INTO used SELECT ('\d+').*` .*B commits `INSERT INTO used SELECT \1/],
  ])('finds the race of handler %i in two runs, and names its statements', (handler, cause) =>
    withDirectory(async (directory) => {
      const systems = join(root, 'test/verdicts/accuracy/systems');
      const { stdout } = await run([
        ...[
          'run',
          '--system',
          `${systems}/races.mjs`,
          '--workload',
          `${systems}/races-workload.mjs:handler=${handler}`,
        ],
        ...'--option style=bad --backend sim --seed 1 --seeds 2 --shrink 0 --json --runs-dir'.split(' '),
        directory,
      ]);
      const [{ folder, faults }] = JSON.parse(stdout).runs;
      expect(faults).toMatchObject([{ nemesis: 'late-writes', effective: true }]);
      expect(readFileSync(join(folder, 'summary.md'), 'utf8').replaceAll('\\', '')).toMatch(cause);
    }),
  );
});
