import { join, relative } from 'node:path';
import { afterNight, readLedger, readPast, remember, writeLedger } from '../controller/night/memory.ts';
import { nightFiles, type StoredNight } from '../controller/night/night-folder.ts';
import type { Night } from '../controller/night/record.ts';
import { triage } from '../controller/night/triage.ts';
import { writeNight } from '../report/night/write-night.ts';
import type { Terminal } from './terminal.ts';

export interface NightEnding {
  /** Whether all of the night's runs have finished, on every machine. */
  readonly isWhole: boolean;
  readonly wasStopped: boolean;
}

export interface NightOutput {
  readonly nightsDir: string;
  readonly ledger: string;
  readonly json?: boolean;
}

/** Summarizes one night of `raft-chaos nightly`, writes its report page, and records the failures for later nights. */
export function concludeNight(
  terminal: Terminal,
  night: StoredNight,
  { isWhole, wasStopped }: NightEnding,
  { nightsDir, ledger, json }: NightOutput,
): Night {
  const { folder, plan, batches } = night;
  const past = readPast(nightsDir).filter(({ id }) => id !== plan.id);
  const endMs = Math.max(Date.parse(plan.startedAt), ...batches.map(endOf));
  const result = triage({ ...plan, endedAt: new Date(endMs).toISOString(), wasStopped }, plan.tests, batches, past);
  writeNight(folder, result, past);
  remember(nightsDir, result);
  const { failures, mended } = afterNight(readLedger(ledger), result, isWhole);
  writeLedger(ledger, failures);
  if (json) terminal.printJson(result);
  else printNight(terminal, folder, result);
  for (const { fingerprint, cleanRuns } of mended)
    terminal.say(`mended: ${fingerprint}, after ${cleanRuns} clean runs`);
  return result;
}

function endOf({ startedAt, seconds }: StoredNight['batches'][number]): number {
  return Date.parse(startedAt) + seconds * 1000;
}

function printNight(terminal: Terminal, folder: string, { valid, summary, groups, disturbances }: Night): void {
  terminal.printVerdict(valid, summary);
  for (const { fingerprint, sentence, rate, runs } of groups) {
    const [low, high] = rate.interval.map((part) => Math.round(100 * part));
    terminal.print(`  ${fingerprint}: ${rate.failed} of ${rate.runs} runs (95 % interval ${low} to ${high} %)`);
    terminal.print(`    ${sentence}`);
    terminal.print(`    again: ${runs[0]?.command}`);
  }
  for (const { code, runs, sentence } of disturbances) terminal.print(`  not judged: ${runs} (${code}): ${sentence}`);
  terminal.print(`  page: ${relative(process.cwd(), join(folder, nightFiles.page))}`);
}
