import { cpSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { readLedger } from '../../../src/runner/nightly/ledger.ts';
import { runInProcess, withDirectory } from '../../cli/command-line.ts';
import { readRecords } from '../many/records.ts';
import { loss, merge, scriptedNightly } from './scripted-nightly.ts';

function edit(path: string, change: (text: string) => string): void {
  writeFileSync(path, change(readFileSync(path, 'utf8')));
}

/** Only the second shard has the failure. */
async function twoShards(directory: string) {
  const shard = async (number: number) =>
    (await scriptedNightly(join(directory, `machine-${number}`), { shard: `${number}/2`, failing: [3] })).folder;
  return { passed: await shard(1), failed: await shard(2), nights: join(directory, 'nights') };
}

const statesOf = (nightlyDir: string) => readLedger(nightlyDir).failures.map(({ state }) => state);

describe('a merge', () => {
  it.each<[string, (path: string) => void, string]>([
    ['cut in a line', (path) => truncateSync(path, 500), 'is cut short'],
    [
      'cut after a line',
      (path) => edit(path, (text) => text.replace(/\n.*/, '')),
      'has 1 run, but manifest.json counts 2',
    ],
    ['empty', (path) => truncateSync(path, 0), 'has 0 runs, but manifest.json counts 2'],
    ['missing', (path) => rmSync(path), 'is missing, but manifest.json counts 2'],
    ['edited', (path) => edit(path, (text) => text.replace('"valid":false', '"valid":true')), 'checksum'],
  ])('refuses a shard whose records are %s, but keeps its failure', (_, damage, message) =>
    withDirectory(async (directory) => {
      const { passed, failed, nights } = await twoShards(directory);
      damage(join(failed, 'records.jsonl'));
      const { status, stderr } = await runInProcess(['nightly', 'merge', passed, failed, '--nightly-dir', nights]);
      expect([status, stderr.replaceAll(/\s+/g, ' ')]).toEqual([254, expect.stringContaining(message)]);
      expect(statesOf(nights)).toEqual(['new']);
    }),
  );

  it('records the failure of one shard although another is damaged', () =>
    withDirectory(async (directory) => {
      const { passed, failed, nights } = await twoShards(directory);
      rmSync(join(passed, 'manifest.json'));
      expect(() => merge(nights, passed, failed)).toThrow('manifest.json is missing');
      expect(statesOf(nights)).toEqual(['new']);
    }));

  it('records the failure of a shard whose summary is cut, from its records', () =>
    withDirectory(async (directory) => {
      const { passed, failed, nights } = await twoShards(directory);
      truncateSync(join(failed, 'summary.json'), 100);
      expect(() => merge(nights, passed, failed)).toThrow('summary.json');
      expect(statesOf(nights)).toEqual(['new']);
      expect((await scriptedNightly(nights)).status).toBe(1);
    }));

  it('still calls a failure new once its damaged shard is restored', () =>
    withDirectory(async (directory) => {
      const { passed, failed, nights } = await twoShards(directory);
      const path = join(failed, 'records.jsonl');
      const whole = readFileSync(path);
      truncateSync(path, 0);
      expect(() => merge(nights, passed, failed)).toThrow('has 0 runs');
      writeFileSync(path, whole);
      merge(nights, passed, failed);
      expect(statesOf(nights)).toEqual(['new']);
    }));

  it('checks an unfinished shard against its summary', () =>
    withDirectory(async (directory) => {
      const { folder } = await scriptedNightly(directory, { shard: '1/2', failing: [0], maxRuns: 1 });
      truncateSync(join(folder, 'records.jsonl'), 0);
      expect(() => merge(directory, folder)).toThrow(
        /has 0 valid runs and 0 others, but the summary .* counts 0 and 1/,
      );
    }));

  it('reads files that were saved with a byte order mark and CRLF', () =>
    withDirectory(async (directory) => {
      const { passed, failed, nights } = await twoShards(directory);
      const resave = (path: string) => edit(path, (text) => `\ufeff${text.replaceAll('\n', '\r\n')}`);
      for (const name of ['manifest.json', 'records.jsonl', 'summary.json']) {
        resave(join(failed, name));
      }
      expect(merge(nights, passed, failed).summary.summary).toBe('1 new failure.');
      resave(join(nights, 'ledger.json'));
      expect((await scriptedNightly(nights)).summary.summary).toBe('1 ongoing failure.');
    }));

  it.each(['B AB', 'A AB', 'A B AB', 'AB AB', 'AB A AB'])('of %s in turn is one night with a new failure', (merges) =>
    withDirectory(async (directory) => {
      const { passed, failed, nights } = await twoShards(directory);
      const results = merges
        .split(' ')
        .map((names) => merge(nights, ...[...names].map((name) => (name === 'A' ? passed : failed))));
      expect(results.at(-1)?.summary.summary).toBe('1 new failure.');
      expect(readLedger(nights).nights).toMatchObject([{ counts: { valid: 3, invalid: 1 } }]);
    }),
  );

  it('keeps the failure of a shard that passed when it was repeated', () =>
    withDirectory(async (directory) => {
      const { passed, failed, nights } = await twoShards(directory);
      merge(nights, passed, failed);
      const repeated = await scriptedNightly(join(directory, 'again'), { shard: '2/2' });
      expect([repeated.status, merge(nights, passed, repeated.folder).status, statesOf(nights)]).toEqual([
        0,
        1,
        ['new'],
      ]);
    }));

  it('does not count a whole nightly run a second time', () =>
    withDirectory(async (nights) => {
      const { folder } = await scriptedNightly(nights, { failing: [0] });
      expect([merge(nights, folder).summary.summary, readLedger(nights).nights.length]).toEqual(['1 new failure.', 1]);
    }));

  it.each([
    [{ rate: 7 }, 'only one has the test'],
    [{ seeds: 6 }, 'the --seeds is 4 in one, and 6 in the other'],
    [{ seed: 2 }, 'the --seed is 1 in one, and 2 in the other'],
    [{ shard: '2/3' }, 'the number of shards is 2 in one, and 3 in the other'],
    [{ shard: '1/2' }, 'both are shard 1'],
  ])('refuses a shard with %j', (change, message) =>
    withDirectory(async (directory) => {
      const { passed, nights } = await twoShards(directory);
      const other = await scriptedNightly(join(directory, 'other'), { shard: '2/2', ...change });
      expect(() => merge(nights, passed, other.folder)).toThrow(message);
    }),
  );
});

describe('a shard', () => {
  it('does not pass for the whole night', () =>
    withDirectory(async (directory) => {
      const { passed } = await twoShards(directory);
      const read = (name: string) => readFileSync(join(passed, name), 'utf8');
      expect(read('index.html')).toMatch(/<title>partial · shard 1\/2.*<h1><span class="badge unchecked">partial/s);
      expect(read('index.html').match(/<h1>.*<\/h1>/s)?.[0]).not.toContain('`');
      expect(read('summary.md')).toMatch(/^## partial: .*only shard 1\/2/);
    }));

  it('has one line for a run that was shrunk', () =>
    withDirectory(async (directory) => {
      const { failed } = await twoShards(directory);
      expect(readRecords(failed)).toMatchObject([{ index: 1 }, { index: 3, shrunk: { [loss.id]: 'runs/3-shrunk' } }]);
    }));
});

describe('a ledger', () => {
  it.each<[string, (text: string) => string, RegExp]>([
    ['cut', (text) => text.slice(0, -20), /ledger\.json is not JSON/],
    ['empty', () => '', /ledger\.json is not JSON/],
    ['of another shape', (text) => text.replace('"proof"', '"evidence"'), /invalid failures\.0\.proof/],
    ['without its failure', (text) => JSON.stringify({ ...JSON.parse(text), failures: [] }), /fewer unfixed failures/],
    ['of a later release', (text) => text.replace(/"format": \d/, '"format": 9'), /has format 9/],
  ])('that is %s stops a nightly run and a merge, and stays as it is', (_, change, message) =>
    withDirectory(async (directory) => {
      const { passed, nights } = await twoShards(directory);
      await scriptedNightly(nights, { failing: [0] });
      const path = join(nights, 'ledger.json');
      edit(path, change);
      const before = [readFileSync(path, 'utf8'), readdirSync(nights)];
      await expect(scriptedNightly(nights)).rejects.toThrow(message);
      await expect(scriptedNightly(nights, { shard: '1/2' })).rejects.toThrow(message);
      expect(() => merge(nights, passed)).toThrow(message);
      expect([readFileSync(path, 'utf8'), readdirSync(nights)]).toEqual(before);
    }),
  );

  it.each(['deleted', 'replaced by an older copy'])('that was %s gets its failures back from the folders', (fate) =>
    withDirectory(async (nights) => {
      const path = join(nights, 'ledger.json');
      await scriptedNightly(nights);
      cpSync(path, `${path}.old`);
      await scriptedNightly(nights, { failing: [0] });
      fate === 'deleted' ? rmSync(path) : cpSync(`${path}.old`, path);
      expect((await scriptedNightly(nights)).summary.summary).toBe('1 ongoing failure.');
      expect(readLedger(nights).nights.map(({ valid }) => valid)).toEqual([true, false, false]);
    }),
  );

  it('gets the failure of a nightly run during which another one began and ended', () =>
    withDirectory(async (nights) => {
      const statuses: number[] = [];
      const onRun = async () => statuses.push((await scriptedNightly(nights)).status);
      const first = await scriptedNightly(nights, { failing: [0], seeds: 1, onRun });
      expect([statuses, first.status, statesOf(nights)]).toEqual([[0], 1, ['new']]);
    }));
});

it.each(['manifest.json', 'records.jsonl', 'summary.json'])('a %s of a later release is left as it is', (name) =>
  withDirectory(async (nights) => {
    const { folder } = await scriptedNightly(nights, { maxRuns: 1 });
    edit(join(folder, name), (text) => text.replace(/"format": ?\d/, '"format":9'));
    const before = readFileSync(join(folder, name), 'utf8');
    const refusal = { code: 'newer-format', remedy: expect.stringContaining('Upgrade') };
    await expect(scriptedNightly(nights, { resume: true })).rejects.toMatchObject(refusal);
    expect(() => merge(join(nights, 'merged'), folder)).toThrow(expect.objectContaining(refusal));
    expect(readFileSync(join(folder, name), 'utf8')).toBe(before);
  }),
);
