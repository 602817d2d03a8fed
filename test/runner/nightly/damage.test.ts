// Whatever happens to the files of a night, or to the process that writes them, a failure is still
// reported afterwards, or the command ends with an error.

import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { basename, join } from 'node:path';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { listFilesRecursive } from '../../../src/base/real/folder-files.ts';
import { withDirectory } from '../../cli/command-line.ts';
import { scaled } from '../../support/scale.ts';
import { loss, merge, scriptedNightly, statusOf } from './scripted-nightly.ts';

/** `a` and `b` are positions from 0 to 1, and `other` is the content of another file. */
type Damage = (text: string, a: number, b: number, other: string) => string | null;

const at = (whole: { length: number }, fraction: number): number => Math.floor(fraction * whole.length);
const onLines =
  (change: (lines: string[], a: number, b: number) => string[]): Damage =>
  (text, a, b) => {
    const lines = text.split(/(?<=\n)/);
    return change(lines, at(lines, Math.min(a, b)), at(lines, Math.max(a, b))).join('');
  };

const damages: Record<string, Damage> = {
  remove: () => null,
  empty: () => '',
  cut: (text, a) => text.slice(0, at(text, a)),
  changeByte: (text, a, b) => text.slice(0, at(text, a)) + String.fromCharCode(b * 128) + text.slice(at(text, a) + 1),
  zeroes: (text, a) => text.slice(0, at(text, a)).padEnd(text.length, '\0'),
  cutLines: onLines((lines, a) => lines.slice(0, a)),
  dropLines: onLines((lines, a, b) => lines.toSpliced(a, b - a + 1)),
  copyLines: onLines((lines, a, b) => lines.toSpliced(b, 0, ...lines.slice(a, b + 1))),
  swapLines: onLines((lines, a, b) => lines.with(a, lines[b] ?? '').with(b, lines[a] ?? '')),
  flipVerdict: (text) => text.replace(/("valid": ?)false/, '$1true'),
  flipState: (text) => text.replaceAll(/"state": "(new|ongoing)"/g, '"state": "fixed"'),
  replaceWithOther: (_text, _a, _b, other) => other,
  appendOther: (text, _a, _b, other) => text + other,
};

const fraction = fc.integer({ min: 0, max: 9999 }).map((value) => value / 10_000);
const someDamage = fc.array(
  fc.record({ kind: fc.constantFrom(...Object.keys(damages)), file: fraction, a: fraction, b: fraction }),
  { minLength: 1, maxLength: 3 },
);

/** Damages copies of the files that `template` has, and returns how often each status resulted. */
async function statusesAfterDamage(template: string, runs: number, command: (copy: string) => Promise<number>) {
  const paths = listFilesRecursive(template)
    .map(({ path }) => path)
    .filter((path) => /\.jsonl?$/.test(path));
  const statuses = new Set<number>();
  const property = fc.asyncProperty(someDamage, (steps) =>
    withDirectory(async (copy) => {
      fs.cpSync(template, copy, { recursive: true });
      for (const { kind, file, a, b } of steps) {
        const path = paths[at(paths, file)]!;
        const namesakes = paths.filter((each) => basename(each) === basename(path));
        const other = fs.readFileSync(join(template, namesakes[at(namesakes, a)]!), 'utf8');
        const target = join(copy, path);
        const text = fs.existsSync(target)
          ? damages[kind]!(fs.readFileSync(target, 'utf8') || '\n', a, b, other)
          : null;
        text === null ? fs.rmSync(target, { force: true }) : fs.writeFileSync(target, text);
      }
      const status = await command(copy);
      statuses.add(status);
      expect(status).not.toBe(0);
    }),
  );
  await fc.assert(property, { numRuns: scaled(runs) });
  return [...statuses];
}

const foldersIn = (directory: string): string[] =>
  fs
    .readdirSync(directory)
    .filter((name) => /^\d/.test(name))
    .map((name) => join(directory, name));

describe('after damage to its files', { tags: 'slow' }, () => {
  it.each([
    ['finished', {}],
    ['unfinished', { maxRuns: 2 }],
  ])('a merge with a failed shard that is %s does not pass', (_, ending) =>
    withDirectory(async (template) => {
      await scriptedNightly(join(template, 'a'), { seeds: 6, shard: '1/2' });
      await scriptedNightly(join(template, 'b'), { seeds: 6, shard: '2/2', failing: [3], ...ending });
      const statuses = await statusesAfterDamage(template, 50, (copy) =>
        statusOf(() => merge(join(copy, 'nights'), ...foldersIn(join(copy, 'b')), ...foldersIn(join(copy, 'a')))),
      );
      expect(statuses).toEqual(expect.arrayContaining([1, 254]));
    }),
  );

  it.each([
    ['the next night', {}, {}],
    ['a resumed night', { maxRuns: 2 }, { resume: true }],
  ])('%s does not pass', (_, ending, next) =>
    withDirectory(async (template) => {
      await scriptedNightly(template, { failing: [1], ...ending });
      const statuses = await statusesAfterDamage(template, 50, async (copy) => {
        // If the ledger is gone, and the record too, no file knows the failure.
        const isKnown = listFilesRecursive(copy).some(
          ({ path }) =>
            /ledger|summary\.json|records/.test(path) && (path === 'ledger.json' || knows(join(copy, path))),
        );
        return isKnown ? statusOf(() => scriptedNightly(copy, next)) : 1;
      });
      expect(statuses).toEqual(expect.arrayContaining([1, 254]));
    }),
  );
});

function knows(path: string): boolean {
  return fs
    .readFileSync(path, 'utf8')
    .split(/(?<=\n)/)
    .some((line) => line.includes(loss.id) && line.endsWith('\n'));
}

const writes = ['appendFileSync', 'writeFileSync'] as const;
const changes = [...writes, 'copyFileSync', 'mkdirSync', 'openSync', 'renameSync', 'rmSync', 'rmdirSync'] as const;

/**
 * Runs `command` as if it were killed during its `limit`th change to a file in `directory`: a write
 * is cut in half, and nothing later has an effect. Returns whether it got that far.
 */
async function killedAt(limit: number, directory: string, command: () => unknown): Promise<boolean> {
  const originals = Object.fromEntries(changes.map((name) => [name, fs[name] as (...args: unknown[]) => unknown]));
  let count = 0;
  for (const [name, original] of Object.entries(originals)) {
    const patched = (...args: unknown[]) => {
      const [target, data, options] = args;
      const isChange = (typeof target === 'number' || `${target}`.startsWith(directory)) && data !== 'r';
      if (!isChange || ++count < limit) {
        return original(...args);
      }
      if (count === limit && writes.some((each) => each === name)) {
        count = Number.NEGATIVE_INFINITY;
        original(target, `${data}`.slice(0, `${data}`.length / 2), options);
        count = limit;
      }
      throw new Error('killed');
    };
    Object.assign(fs, { [name]: patched });
  }
  syncBuiltinESMExports();
  try {
    await command();
  } catch (error) {
    if (count < limit) {
      throw error;
    }
  } finally {
    Object.assign(fs, originals);
    syncBuiltinESMExports();
  }
  return count >= limit;
}

describe('after the writer is killed at any of its file operations', { tags: 'slow' }, () => {
  /** Returns the statuses of `next`, in the cases in which a file knew the failure after the kill. */
  async function statusesAfterKills(
    template: string,
    writer: (copy: string) => unknown,
    next: (copy: string) => Promise<number>,
  ) {
    const statuses: number[] = [];
    for (let limit = 1, wasKilled = true; wasKilled; limit++) {
      await withDirectory(async (copy) => {
        fs.cpSync(template, copy, { recursive: true });
        wasKilled = await killedAt(limit, copy, () => writer(copy));
        if (
          listFilesRecursive(copy).some(
            ({ path }) => /(ledger\.json|records\.jsonl)$/.test(path) && knows(join(copy, path)),
          )
        ) {
          statuses.push(await next(copy));
        }
      });
    }
    expect(statuses.length).toBeGreaterThan(15);
    return new Set(statuses);
  }

  it.each([
    ['the next night', {}],
    ['the resumed night', { resume: true }],
  ])('%s reports a failure that it had found', (_, next) =>
    withDirectory(async (template) => {
      const writer = (copy: string) => scriptedNightly(copy, { failing: [1], seeds: 2 });
      const statuses = await statusesAfterKills(template, writer, (copy) =>
        statusOf(() => scriptedNightly(copy, { seeds: 2, ...next })),
      );
      expect(statuses).toEqual(new Set([1]));
    }),
  );

  it('a night that was being resumed keeps its failure', () =>
    withDirectory(async (template) => {
      await scriptedNightly(template, { failing: [0], maxRuns: 1 });
      const resume = (copy: string) => scriptedNightly(copy, { resume: true });
      expect(await statusesAfterKills(template, resume, (copy) => statusOf(() => resume(copy)))).toEqual(new Set([1]));
    }));

  it('the next merge reports the failure of a shard', () =>
    withDirectory(async (template) => {
      const a = await scriptedNightly(join(template, 'a'), { shard: '1/2' });
      const b = await scriptedNightly(join(template, 'b'), { shard: '2/2', failing: [1] });
      const nightsOf = (copy: string) => join(copy, 'nights');
      const both = (copy: string) => merge(nightsOf(copy), a.folder, b.folder);
      const writer = (copy: string) => [merge(nightsOf(copy), b.folder), both(copy)];
      const statuses = await statusesAfterKills(template, writer, (copy) => statusOf(() => both(copy)));
      expect([statuses.has(1), statuses.has(0)]).toEqual([true, false]);
    }));
});
