import { describe, expect, it } from 'vitest';
import { runInProcess, withDirectory } from './command-line.ts';

describe('list scenarios', () => {
  const list = async (...args: readonly string[]) => (await runInProcess(['list', 'scenarios', ...args])).stdout;
  const backendsOf = async (...args: readonly string[]) => {
    const { scenarios } = JSON.parse(await list(...args, '--json')) as {
      scenarios: readonly { name: string; backends: readonly string[] }[];
    };
    return Object.fromEntries(scenarios.map(({ name, backends }) => [name, backends]));
  };

  it('says on which backends each applies to the built-in system', async () => {
    expect(await backendsOf()).toMatchObject({
      standard: ['docker', 'sim'],
      random: ['docker', 'sim'],
      overlap: ['sim'],
      'thread-pauses': ['docker'],
    });
    expect(await list()).toMatch(/^ *overlap .*\[only --backend sim\]$/m);
  });

  it('says why one does not apply to --system, and lists those last', async () => {
    const system = ['--system', 'systems/etcd.ts'];
    const backends = await backendsOf(...system);
    expect(backends).toMatchObject({ standard: ['docker'], overlap: [] });
    expect(
      Object.values(backends)
        .map(({ length }) => length)
        .join(''),
    ).toMatch(/^1+0+$/);
    expect(await list(...system)).toMatch(/^ *overlap .*\[not for etcd: it needs --backend sim\]$/m);
  });
});

it.each([
  ['standard', '--nemesis none', 'none'],
  ['timed', '--nemesis kill:at=0.5:for=0.5', 'kill'],
  ['pauses', '--scenario pauses --nemesis pause', 'pause'],
])('a run names its scenario %s first, and in its command', { tags: 'integration' }, (scenario, flags, nemeses) =>
  withDirectory(async (directory) => {
    const args = `run --backend sim --nodes 3 --seed 1 --time-limit 2 --rate 20 --json ${flags}`.split(' ');
    const { stdout, stderr } = await runInProcess([...args, '--runs-dir', directory]);
    expect(stderr.split('\n')[0]).toMatch(new RegExp(`scenario ${scenario}: .* · nemeses: ${nemeses}$`));
    expect(JSON.parse(stdout)).toMatchObject({ scenario, command: expect.stringContaining(`--scenario ${scenario}`) });
  }),
);
