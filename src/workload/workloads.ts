import { didYouMean, UsageError, unknownNameError } from '../base/errors.ts';
import type { OpenClient, SystemDefinition } from '../system/definition.ts';
import { bank } from './catalog/bank.ts';
import { broadcast } from './catalog/broadcast.ts';
import { counter } from './catalog/counter.ts';
import { lock } from './catalog/lock.ts';
import { lockSet } from './catalog/lock-set.ts';
import { longFork } from './catalog/long-fork.ts';
import { queue } from './catalog/queue.ts';
import { register, sessionGuarantees } from './catalog/register.ts';
import { sessions } from './catalog/sessions.ts';
import { set } from './catalog/set.ts';
import { append, rwRegister } from './catalog/transactions.ts';
import { uniqueIds } from './catalog/unique-ids.ts';
import { requests } from './requests.ts';
import type { Workload, WorkloadOptions } from './workload.ts';

export const workloads: readonly Workload[] = [
  broadcast,
  sessions,
  register,
  append,
  rwRegister,
  longFork,
  requests,
  set,
  counter,
  queue,
  bank,
  uniqueIds,
  lock,
  lockSet,
  sessionGuarantees,
];

/** Looks up a workload by name. Throws a UsageError if there is no such workload. */
export function workloadNamed(name: string): Workload {
  const workload = workloads.find((candidate) => candidate.name === name);
  if (workload !== undefined) return workload;
  throw unknownNameError('unknown-workload', 'workload', name, namesOf(workloads));
}

/** The largest value of a workload's option. */
const largestOption = 100_000;

/** Throws a UsageError if the workload lacks one of the options, or if a value is out of range. */
export function requireWorkloadOptions({ name, options: known = {} }: Workload, given: WorkloadOptions): void {
  for (const [option, value] of Object.entries(given)) {
    const bad = (found: string, remedy: string) =>
      new UsageError('bad-option', `--workload ${name}: ${found}`, { remedy });
    const all = Object.keys(known);
    if (!all.includes(option)) {
      const takes = all.length === 0 ? 'It takes none.' : `${didYouMean(option, all)}It takes ${all.join(', ')}.`;
      throw bad(`it has no option ${option}`, takes);
    }
    if (!Number.isInteger(value) || value < 1 || value > largestOption) {
      throw bad(`${option} must be a whole number from 1 to ${largestOption}`, `Its default is ${known[option]}.`);
    }
  }
}

export function workloadsOf(system: SystemDefinition): readonly Workload[] {
  return workloads.filter((workload) => openerOf(workload, system) !== undefined);
}

/** Returns a system's default workload. Throws a UsageError if the system has no client for any workload. */
export function firstWorkloadOf(system: SystemDefinition): Workload {
  const [first] = workloadsOf(system);
  if (first !== undefined) return first;
  const names = Object.keys(system.clients);
  const meant = names.map((name) => didYouMean(name, namesOf(workloads))).find((words) => words !== '') ?? '';
  throw new UsageError('bad-system', `there is no workload for the clients of ${system.name}: ${names.join(', ')}`, {
    remedy: `${meant}Workloads are: ${namesOf(workloads).join(', ')}. Name one of your own by --workload FILE.`,
  });
}

function namesOf(of: readonly Workload[]): readonly string[] {
  return of.map(({ name }) => name);
}

/** Returns the function that opens the system's client for a workload, or undefined if the system has no such client. */
export function openerOf({ name, client = name }: Workload, system: SystemDefinition): OpenClient<object> | undefined {
  return system.clients[client];
}
