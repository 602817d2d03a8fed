import { shellWord } from '../base/shown-text.ts';
import { nodeOptionWords } from '../node/options.ts';
import type { RunOptions } from './options.ts';

/** The command that repeats a run with these options. */
export function commandOf(options: RunOptions): string {
  const { foreign, world, engines, clientAddresses, patientTimeoutMs } = options;
  const words = [
    'raft-chaos run',
    `--backend ${options.backend}`,
    `--nodes ${options.nodes.length}`,
    `--system ${foreign === null ? options.system : shellWord(foreign.module)}`,
    ...Object.entries(foreign?.options ?? {}).map(([name, value]) => `--option ${shellWord(`${name}=${value}`)}`),
    `--workload ${shellWord(withOptions(options.workloadModule ?? options.workload, options))}`,
    `--nemesis ${options.nemeses.length === 0 ? 'none' : shellWord(options.nemeses.join(','))}`,
    `--time-limit ${options.timeLimitMs / 1000}`,
    `--rate ${options.rate}`,
    `--concurrency ${options.concurrency}`,
    `--readers ${options.readers}`,
    `--op-timeout ${options.opTimeoutMs / 1000}${patientTimeoutMs === undefined ? '' : `..${patientTimeoutMs / 1000}`}`,
    `--recovery-timeout ${options.recoveryTimeoutMs / 1000}`,
  ];
  if (options.quietMs !== undefined) words.push(`--quiet-time ${options.quietMs / 1000}`);
  if (options.convergenceTimeoutMs !== undefined)
    words.push(`--convergence-timeout ${options.convergenceTimeoutMs / 1000}`);
  words.push(...nodeOptionWords(options));
  if (world !== null) {
    words.push(`--link-latency ${world.linkLatencyUs.join('us..')}us`);
    words.push(`--sync-latency ${world.syncLatencyUs.join('us..')}us`);
    words.push(`--read-latency ${world.readLatencyUs.join('us..')}us`);
  }
  if (engines.length > 0) words.push(`--engines ${shellWord(engines.join(','))}`);
  if (clientAddresses !== 'auto') words.push(`--client-addresses ${clientAddresses}`);
  words.push(`--seed ${options.seed}`);
  if (options.bug !== null) words.push(`--bug ${options.bug}`);
  return words.join(' ');
}

/** Appends the workload's options to its name or path, as in `append:keys=6:writes=4`. */
export function withOptions(workload: string, { workloadOptions = {} }: RunOptions): string {
  return [workload, ...Object.entries(workloadOptions).map(([name, value]) => `${name}=${value}`)].join(':');
}
