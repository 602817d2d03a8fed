import { expect, it } from 'vitest';
import { loadSystem } from '../../../src/controller/spec/user-module.ts';
import { pathPattern } from '../../../src/nemesis/faults/file-damage.ts';
import { run, withDirectory } from '../../cli/command-line.ts';
import { drawnSpecOf } from '../../support/spec.ts';
import { moduleOf, runMirrors } from './mirrors.ts';

const flips = 'disk:files=*.log:fault=bitflip:every=0.5';

it('matches globs against whole parts at the end of a path', () => {
  const paths = ['/data/a/1.wal', '/data/snap/db', '/data/1.wal.tmp', '/data/1xwal', '/data/old-snap/db'];
  expect(paths.filter((path) => pathPattern('*.wal+snap/db').test(path))).toEqual(paths.slice(0, 2));
});

it('does each kind of damage, and all nemeses hit the same minority', { tags: 'slow' }, async () => {
  const nemeses = ['bitflip', 'truncate', 'rollback'].map(
    (type, at) => `disk:files=*.log:fault=${type}:at=${at + 1}:for=0.5`,
  );
  const { valid, faults, evidence } = await runMirrors('damaged', 'ok-plain', nemeses.join());
  expect([valid, new Set(faults.flatMap(({ hit }) => hit)).size]).toEqual([true, 1]);
  expect(evidence).toMatch(/flipped bit.*truncated.*older copy/s);
});

it('lets a damaged node refuse to start, and reports it', { tags: 'slow' }, async () => {
  const { valid, warnings, evidence } = await runMirrors('damaged', 'ok-fail-stop', `${flips}:nodes=n2`);
  expect([valid, evidence]).toEqual([true, expect.stringContaining('n2: repaired')]);
  expect(warnings?.map(({ sentence }) => sentence)).toContainEqual(
    expect.stringMatching(/n2 refuses to start.*checksum mismatch/),
  );
});

it('finds data that the damage has invented', { tags: 'slow' }, async () => {
  expect((await runMirrors('damaged', 'bad-no-checksum', flips)).valid).toBe(false);
});

it('is not valid if no file matches', { tags: 'slow' }, async () => {
  expect((await runMirrors('damaged', 'ok-plain', 'disk:files=*.wal')).valid).toBe('unknown');
});

it('keeps damage apart from the other faults in default runs', async () => {
  const system = await loadSystem(moduleOf('damaged'));
  const specs = Array.from({ length: 60 }, (_, seed) => drawnSpecOf({ backend: 'sim', system }, seed + 1));
  const kinds = specs.map(({ nemeses }) => nemeses.map(({ name }) => name).join());
  expect(new Set(kinds)).toEqual(new Set(['disk', 'kill']));
});

it('damages files within any ten consecutive seeds of a default swarm', async () => {
  const system = await loadSystem(moduleOf('damaged'));
  const specs = Array.from({ length: 100 }, (_, seed) => drawnSpecOf({ backend: 'sim', system }, seed + 1));
  const kinds = specs.map(({ nemeses }) => nemeses.map(({ name }) => name).join());
  expect(kinds.join(' ')).not.toMatch(/(kill ){10}/);
});

it('reports that a swarm was too short to damage files', { tags: 'slow' }, () =>
  withDirectory(async (directory) => {
    const request = { backend: 'sim', system: await loadSystem(moduleOf('damaged')), timeLimitMs: 20_000 } as const;
    const onlyKills = (seed: number) => drawnSpecOf(request, seed).nemeses[0]?.name === 'kill';
    const seed = Array.from({ length: 60 }, (_, index) => index + 1).find((at) => onlyKills(at) && onlyKills(at + 1));
    const flags = `--option style=bad-no-checksum --backend sim --time-limit 20 --seed ${seed} --seeds 2`.split(' ');
    const { stdout } = await run(['run', '--system', moduleOf('damaged'), ...flags, '--runs-dir', directory]);
    expect(stdout).toContain('not tested: disk faults under load;');
  }),
);

it.each([
  [`${flips}:nodes=n1+n2`, /minority/],
  [`${flips}:nodes=n1,${flips}:nodes=n2`, /same nodes/],
  [`${flips}:target=all`, /target=/],
  [`${flips},membership`, /membership/],
  ['disk:files=*.log:fault=rollback,kill', /other faults/],
])('refuses %s', async (nemeses, pattern) => {
  await expect(runMirrors('replaced', 'ok-plain', nemeses)).rejects.toThrow(pattern);
});
