import { didYouMean, noSuchName, UsageError } from '../base/errors.ts';
import { shellWord } from '../base/shown-text.ts';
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

const added = new Map<string, Workload>();

/** Registers a user-defined workload. Throws a UsageError if a built-in workload has the same name. */
export function addWorkload(workload: Workload): void {
  const { name } = workload;
  if (workloads.some((known) => known.name === name)) {
    throw new UsageError('bad-workload', `there is a workload ${name} already`, { remedy: 'Give yours another name.' });
  }
  added.set(name, workload);
}

let lastUser: Promise<unknown> = Promise.resolve();

/** Gives `work` the user-defined workloads of this process to itself, because they are looked up by name. Concurrent callers take turns. */
export function withOwnWorkloads<Result>(work: () => Promise<Result>): Promise<Result> {
  const result = lastUser.then(work).finally(() => added.clear());
  lastUser = result.catch(() => undefined);
  return result;
}

/** Looks up a workload by name. Throws a UsageError if there is no such workload. */
export function workloadNamed(name: string): Workload {
  const workload = added.get(name) ?? workloads.find((candidate) => candidate.name === name);
  if (workload !== undefined) return workload;
  throw noSuchName('unknown-workload', 'workload', name, namesOf(workloads));
}

/**
 * Looks up a stored run's workload. A workload module is never loaded just because the run names it, since the run folder may come from an untrusted
 * source. Throws a UsageError if the run needs a module that the user has not specified.
 */
export function workloadOf(run: { readonly workload: string; readonly workloadModule: string | null }): Workload {
  // Runs recorded by earlier versions have no `workloadModule`.
  const { workload, workloadModule = null } = run;
  if (workloadModule === null || added.has(workload)) return workloadNamed(workload);
  throw new UsageError('bad-option', `the run had a user-defined workload, ${workload}`, {
    remedy: `Name its module, if you trust it. The run had --workload ${shellWord(workloadModule)}.`,
  });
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
  return [...workloads, ...added.values()].filter((workload) => openerOf(workload, system) !== undefined);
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
