import { cpSync, existsSync, globSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { Interrupt } from '../../src/base/interrupt.ts';
import { renderIndex } from '../../src/cli/serve/index-page.ts';
import { recordFormat } from '../../src/runner/many/record-file.ts';
import { type Ledger, type Summary, summaryFormat } from '../../src/runner/many/summary.ts';
import { entriesOf } from '../../src/runner/many/symptoms.ts';
import { readNightly, readSummary } from '../../src/runner/nightly/folder.ts';
import { readLedger } from '../../src/runner/nightly/ledger.ts';
import { runNightly } from '../../src/runner/nightly/run-nightly.ts';
import * as stored from '../../src/runner/nightly/stored-schema.ts';
import { withDirectory } from '../cli/command-line.ts';
import { readJson, recordOf } from '../runner/many/records.ts';
import { merge, scriptedNightly } from '../runner/nightly/scripted-nightly.ts';
import { expectFrozenShape } from './shape.ts';

const samplesOf = (name: string): string[] => globSync(`*/nightly/${name}`, { cwd: import.meta.dirname }).sort();

const withCopy = (sample: string, use: (copy: string) => Promise<void>) =>
  withDirectory((copy) => {
    cpSync(join(import.meta.dirname, sample), copy, { recursive: true });
    return use(copy);
  });

it.each([
  ['manifest', stored.manifestFormat],
  ['record', stored.recordsFormat],
  ['ledger', stored.ledgerFormat],
  ['issue-marker', stored.markerFormat],
  ['summary-as-read', stored.summaryFormat],
])('the shape of a nightly %s has not changed without a new version', (name, { migrations, schema }) => {
  expectFrozenShape(name, migrations.length, schema);
});

it('the shape of summary.json has not changed without a new version', () => {
  const shapeOf = (path: string) =>
    JSON.parse(readFileSync(join(import.meta.dirname, path), 'utf8'), (key, value) =>
      key === 'description' && typeof value === 'string' ? undefined : value,
    );
  expect(shapeOf('../../docs/summary.schema.json')).toEqual(shapeOf(`shapes/summary-${summaryFormat}.json`));
});

it('summaries and records are written in the versions that their migrations lead to', () => {
  const versions = [stored.summaryFormat, stored.recordsFormat].map(({ migrations }) => migrations.length);
  expect(versions).toEqual([summaryFormat, recordFormat]);
});

describe.each(samplesOf('ledger-*'))('%s', (sample) => {
  it('keeps its failures, and retests them', { tags: 'integration' }, () =>
    withCopy(sample, async (copy) => {
      const { failures } = readJson(copy, 'ledger.json') as Summary;
      const accept = failures.flatMap(({ state, signature }) =>
        state === 'accepted' ? { signature: signature.id, reason: 'It is known.' } : [],
      );
      const { summary, folder } = await scriptedNightly(copy, { accept });
      const statesOf = (all: readonly Pick<Summary['failures'][0], 'signature' | 'state'>[]) =>
        all.map(({ signature, state }) => `${signature.id}: ${state.replace('new', 'ongoing')}`).sort();
      expect(statesOf(readLedger(copy).failures)).toEqual(statesOf(failures));
      expect(summary).toMatchObject({ valid: false, warnings: [] });
      const further = readNightly(folder).manifest.tests.filter(({ furtherSeeds }) => furtherSeeds !== undefined);
      expect(further).toHaveLength(failures.length);
    }),
  );

  it('is listed by serve', () =>
    withCopy(sample, async (copy) => {
      expect(renderIndex({ runs: copy, nightly: copy })).toMatch(/<h2>Nightly runs.*INVALID.*2 new failures/s);
    }));
});

it.each(samplesOf('swept'))('%s keeps what its sweep has seen', (sample) =>
  withCopy(sample, async (copy) => {
    const { sweeps } = readJson(copy, 'ledger.json') as Ledger;
    expect(sweeps?.[0]?.memory.points.length).toBeGreaterThan(0);
    expect(readLedger(copy).sweeps).toEqual(sweeps);
    const [id = ''] = globSync('2*', { cwd: copy });
    const { summary } = merge(join(copy, 'merged'), join(copy, id));
    expect(summary.sweeps).toEqual((readJson(join(copy, id), 'summary.json') as Summary).sweeps);
  }),
);

it.each(samplesOf('shrunk'))('%s keeps the smaller run of its failure in Docker', (sample) =>
  withCopy(sample, async (copy) => {
    const [id = ''] = globSync('2*', { cwd: copy });
    const [record] = readNightly(join(copy, id)).records;
    expect(Object.values(record?.shrunk ?? {})).toEqual([expect.stringMatching(/^runs\//)]);
    expect([readSummary(join(copy, id)).failures.length, readLedger(copy).failures.length]).toEqual([1, 1]);
  }),
);

it.each(samplesOf('shard-1').map((path) => dirname(path)))('the shards of %s merge', (sample) =>
  withCopy(sample, async (copy) => {
    const { summary } = merge(join(copy, 'merged'), join(copy, 'shard-1'), join(copy, 'shard-2'));
    expect(summary).toMatchObject({
      valid: false,
      tests: [{ counts: { valid: 0, invalid: 2, inconclusive: 0 } }],
      failures: [{ signature: { id: 'staleness in register' }, state: 'new', failedRuns: 2 }],
    });
  }),
);

it.each(samplesOf('*/nightly.json').map((path) => dirname(path)))(
  '%s has the results that its release gave it',
  (sample) =>
    withCopy(sample, async (copy) => {
      const resultsOf = ({ valid, tests, failures }: Summary) => ({
        valid,
        counts: tests.map(({ counts }) => counts),
        failures: failures
          .flatMap(entriesOf)
          .map(({ signature, failedRuns }) => `${signature.id}: ${failedRuns}`)
          .sort(),
      });
      const expected = resultsOf(readJson(copy, 'nightly.json'));
      expect(readSummary(copy).failures).toHaveLength(expected.failures.length);
      expect(resultsOf(merge(join(copy, 'merged'), copy).summary)).toEqual(expected);
    }),
);

it.each(samplesOf('unfinished'))('%s is resumed with the runs that it lacks', { tags: 'integration' }, (sample) =>
  withCopy(sample, async (nightlyDir) => {
    const [id = ''] = readdirSync(nightlyDir);
    const context = { interrupt: new Interrupt(), emit: () => {} };
    const before = [...readNightly(join(nightlyDir, id)).records];
    const { summary } = await runNightly({ nightlyDir, resume: true }, context, {}, async ({ scheduler }, _, log) => {
      for (let run = scheduler.next('sim', Boolean); run !== null; run = scheduler.next('sim', Boolean)) {
        log.add(recordOf(run.test.name, { index: run.index, seed: run.seed }));
      }
    });
    const after = [...readNightly(join(nightlyDir, id)).records];
    expect(before.length).toBeGreaterThan(0);
    expect([summary.id, existsSync(join(nightlyDir, 'ledger.json'))]).toEqual([id, true]);
    expect(after).toEqual(expect.arrayContaining(before.filter(({ valid }) => valid !== 'unknown')));
    expect(after.map(({ index }) => index).sort()).toEqual([0, 1, 2, 3, 4, 5, 6, 7]);
  }),
);
