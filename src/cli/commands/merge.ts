import type { Command } from 'commander';
import { UsageError } from '../../base/errors.ts';
import { createNight, lastOfEach, mergeNights, readNight } from '../../controller/night/night-folder.ts';
import { concludeNight, type NightOutput } from '../night-result.ts';
import { exitStatusOf, Terminal } from '../terminal.ts';

export function configure(command: Command, exit: (status: number) => void): void {
  command
    .argument('<folders...>', 'the folders of the parts')
    .option('--ledger <file>', 'the failures that are not mended yet', 'raft-chaos.failures.json')
    .option('--nights-dir <directory>', 'the folder for the whole night', 'nights')
    .option('--json', 'print night.json instead of text')
    .action((folders: readonly string[], given: NightOutput) => exit(merge(folders, given)));
}

function merge(folders: readonly string[], given: NightOutput): number {
  const parts = folders.map(readNight).sort((a, b) => a.plan.shard.number - b.plan.shard.number);
  const [first] = parts;
  const seeds = new Set(parts.map(({ plan }) => plan.seed));
  const counts = new Set(parts.map(({ plan }) => plan.shard.count));
  const shards = new Set(parts.map(({ plan }) => plan.shard.number));
  if (first === undefined || seeds.size > 1 || counts.size > 1 || shards.size < parts.length) {
    throw new UsageError('no-parts', `${folders.join(', ')} are not the parts of one night`, {
      remedy:
        'Name one folder for each --shard of the same night, such as 1/2 and 2/2. All parts must have the same --seed.',
    });
  }
  const tests = new Map(parts.flatMap(({ plan }) => plan.tests).map((test) => [test.name, test]));
  const night = createNight(given.nightsDir, {
    ...first.plan,
    id: `${first.plan.id}-merged`,
    startedAt: parts.map(({ plan }) => plan.startedAt).sort()[0] ?? first.plan.startedAt,
    machines: parts.flatMap(({ plan }) => plan.machines),
    shard: { number: 1, count: 1 },
    missingParts: missingAmong(shards, first.plan.shard.count),
    isFinished: true,
    tests: [...tests.values()],
  });
  const batches = lastOfEach(mergeNights(parts, night.folder));
  const ending = { isWhole: true, wasStopped: parts.some(({ plan }) => !plan.isFinished) };
  return exitStatusOf(concludeNight(new Terminal(), { ...night, batches }, ending, given).valid);
}

/**
 * Returns the shards of a nightly test run for which there are no results, for example because a machine died. Each is written as in `--shard`, so
 * `2/4` is the second of four.
 */
function missingAmong(shards: ReadonlySet<number>, count: number): readonly string[] {
  const all = Array.from({ length: count }, (_, place) => place + 1);
  return all.filter((number) => !shards.has(number)).map((number) => `${number}/${count}`);
}
