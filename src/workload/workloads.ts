import { didYouMean, UsageError, unknownNameError } from '../base/errors.ts';
import type { ClientFactory, SystemDefinition } from '../system/definition.ts';
import { bank } from './catalog/bank.ts';
import { broadcast } from './catalog/broadcast.ts';
import { counter } from './catalog/counter.ts';
import { lock } from './catalog/lock.ts';
import { lockSet } from './catalog/lock-set.ts';
import { log } from './catalog/log.ts';
import { longFork } from './catalog/long-fork.ts';
import { indexedPredicates, predicates } from './catalog/predicates.ts';
import { queue } from './catalog/queue.ts';
import { register, sessionGuarantees } from './catalog/register.ts';
import { requests } from './catalog/requests.ts';
import { sessions } from './catalog/sessions.ts';
import { set } from './catalog/set.ts';
import { stock } from './catalog/stock.ts';
import { append, rwRegister } from './catalog/transactions.ts';
import { uniqueIds } from './catalog/unique-ids.ts';
import { watch } from './catalog/watch.ts';
import type { Workload, WorkloadOptions } from './workload.ts';

export const workloads: readonly Workload[] = [
  broadcast,
  sessions,
  register,
  append,
  rwRegister,
  longFork,
  predicates,
  indexedPredicates,
  requests,
  set,
  counter,
  queue,
  log,
  watch,
  bank,
  stock,
  uniqueIds,
  lock,
  lockSet,
  sessionGuarantees,
];

const workloadNames = workloads.map(({ name }) => name);

/** Looks up a workload by name. Throws a UsageError if there is no such workload. */
export function getWorkload(name: string): Workload {
  const workload = workloads.find((candidate) => candidate.name === name);
  if (workload !== undefined) {
    return workload;
  }
  throw unknownNameError('unknown-workload', 'workload', name, workloadNames);
}

/** The largest value of a workload's option. */
const maxOptionValue = 100_000;

/**
 * Throws a UsageError if the workload does not have one of the options, or if a value is out of
 * range.
 */
export function validateWorkloadOptions({ name, options: known = {} }: Workload, options: WorkloadOptions): void {
  const usageError = (problem: string, remedy: string) =>
    new UsageError('bad-option', `--workload ${name}: ${problem}`, { remedy });
  const all = Object.keys(known);

  for (const [option, value] of Object.entries(options)) {
    if (!all.includes(option)) {
      const remedy =
        all.length === 0
          ? 'This workload has no options.'
          : `${didYouMean(option, all)}Valid options: ${all.join(', ')}.`;
      throw usageError(`unknown option ${option}`, remedy);
    }
    // `known` holds the defaults. Only an option that defaults to 0, meaning off, may be set to 0.
    const min = known[option] === 0 ? 0 : 1;
    if (!Number.isInteger(value) || value < min || value > maxOptionValue) {
      throw usageError(
        `${option} must be an integer from ${min} to ${maxOptionValue}`,
        `The default is ${known[option]}.`,
      );
    }
  }
}

export function supportedWorkloads(system: SystemDefinition): readonly Workload[] {
  return workloads.filter((workload) => clientOpener(workload, system) !== undefined);
}

/**
 * Returns a system's default workload. Throws a UsageError if the system has no client for any
 * workload.
 */
export function defaultWorkload(system: SystemDefinition): Workload {
  const [first] = supportedWorkloads(system);
  if (first !== undefined) {
    return first;
  }
  const names = Object.keys(system.clients);
  const suggestion = names.map((name) => didYouMean(name, workloadNames)).find((hint) => hint !== '') ?? '';
  throw new UsageError('bad-system', `there is no workload for the clients of ${system.name}: ${names.join(', ')}`, {
    remedy: `${suggestion}Built-in workloads: ${workloadNames.join(', ')}. To use your own, pass --workload FILE.`,
  });
}

/**
 * Returns the function that opens the system's client for a workload, or undefined if the system
 * has no such client.
 */
export function clientOpener(
  { name, client = name }: Workload,
  system: SystemDefinition,
): ClientFactory<object> | undefined {
  return system.clients[client];
}

/**
 * Whether the keys in a workload's history are those that its clients get. The key of `requests`
 * and `long-fork` names a set of those, which may be spread over all shards.
 */
export function namesClientKeys(workload: Workload): boolean {
  return workload !== requests && workload !== longFork;
}
