import { join } from 'node:path';
import { UsageError } from '../../base/errors.ts';
import type { WithDefaults } from '../../base/options.ts';
import {
  createNight,
  lastOfEach,
  mergeNights,
  nightFiles,
  readNight,
  type StoredNight,
} from '../../controller/nightly/folder.ts';
import { afterNight, readLedger, readPast, remember, writeLedger } from '../../controller/nightly/memory.ts';
import type { Night } from '../../controller/nightly/record.ts';
import { triage } from '../../controller/nightly/triage.ts';
import { writeNightlyReport } from '../../report/nightly/write-report.ts';
import type { nightlyOutputOptions } from '../options.ts';
import type { Context } from '../progress.ts';
import { exitStatusOf } from '../status.ts';

export interface NightlyResult {
  readonly status: number;
  /** The path of the HTML report. */
  readonly report: string;
  /** The contents of `night.json`. */
  readonly record: Night;
}

type NightlyOutput = WithDefaults<typeof nightlyOutputOptions>;

/** Summarizes a nightly run, writes its report, and records its failures for later ones. `isWhole` means that all its shards have finished. */
export function concludeNight(
  { folder, plan, batches }: StoredNight,
  { isWhole, wasStopped }: { readonly isWhole: boolean; readonly wasStopped: boolean },
  { nightsDir, ledger }: NightlyOutput,
  { emit }: Context,
): NightlyResult {
  const past = readPast(nightsDir).filter(({ id }) => id !== plan.id);
  const endsMs = batches.map(({ startedAt, seconds }) => Date.parse(startedAt) + seconds * 1000);
  const endedAt = new Date(Math.max(Date.parse(plan.startedAt), ...endsMs)).toISOString();
  const record = triage({ ...plan, endedAt, wasStopped }, plan.tests, batches, past);
  writeNightlyReport(folder, record, past);
  remember(nightsDir, record);
  const { failures, mended: fixed } = afterNight(readLedger(ledger), record, isWhole);
  writeLedger(ledger, failures);
  for (const { fingerprint, cleanRuns } of fixed)
    emit({ type: 'log', message: `fixed: ${fingerprint}, after ${cleanRuns} clean runs` });
  return { status: exitStatusOf(record.valid), report: join(folder, nightFiles.page), record };
}

/** Merges the shards of a nightly run into a new folder. Throws a UsageError if they do not belong together. */
export function mergeShards(folders: readonly string[], output: NightlyOutput, context: Context): NightlyResult {
  const parts = folders.map(readNight).sort((a, b) => a.plan.shard.number - b.plan.shard.number);
  const [first] = parts;
  const plans = parts.map(({ plan }) => plan);
  const numbers = new Set(plans.map(({ shard }) => shard.number));
  const kinds = new Set(plans.map(({ seed, shard }) => `${seed} ${shard.count}`));
  if (first === undefined || kinds.size > 1 || numbers.size < parts.length) {
    throw new UsageError('no-parts', `${folders.join(', ')} are not the shards of one nightly run`, {
      remedy: 'Name one folder for each --shard, such as 1/2 and 2/2. All shards must have the same --seed.',
    });
  }
  const { count } = first.plan.shard;
  const missing = Array.from({ length: count }, (_, index) => index + 1).filter((number) => !numbers.has(number));
  const night = createNight(output.nightsDir, {
    ...first.plan,
    id: `${first.plan.id}-merged`,
    startedAt: plans.map(({ startedAt }) => startedAt).sort()[0] ?? first.plan.startedAt,
    machines: plans.flatMap(({ machines }) => machines),
    shard: { number: 1, count: 1 },
    missingParts: missing.map((number) => `${number}/${count}`),
    isFinished: true,
    tests: [...new Map(plans.flatMap(({ tests }) => tests).map((test) => [test.name, test])).values()],
  });
  const batches = lastOfEach(mergeNights(parts, night.folder));
  const ending = { isWhole: true, wasStopped: plans.some(({ isFinished }) => !isFinished) };
  return concludeNight({ ...night, batches }, ending, output, context);
}
