// A RunSpec is plain data, and only names its system and workload. These functions find the code
// behind those names: among the built-in ones, or in what the user has loaded.

import { UsageError } from '../../base/errors.ts';
import { shellQuote } from '../../base/escape.ts';
import { capabilitiesOf } from '../../cluster/capabilities.ts';
import type { UserNemeses } from '../../nemesis/nemesis.ts';
import { raft } from '../../node/raft.ts';
import { completeTraceObserver, raftTraceObserver } from '../../raft-rules/raft-traces.ts';
import { trafficObserver } from '../../simulator/tracing/traffic-explainer.ts';
import type { SystemDefinition } from '../../system/definition.ts';
import type { SystemObserver, TraceObserver } from '../../system/observer.ts';
import type { Workload } from '../../workload/workload.ts';
import { getWorkload, workloads } from '../../workload/workloads.ts';
import type { RunSpec } from './run-spec.ts';

/** The systems that need no module. The first is the default. */
export const builtInSystems: readonly [SystemDefinition, ...SystemDefinition[]] = [raft];

/**
 * The user-defined code that a spec refers to. It is never loaded automatically, because a stored
 * spec may be untrusted.
 */
export interface Definitions {
  readonly system?: SystemDefinition | undefined;
  readonly workload?: Workload | undefined;
  readonly userNemeses?: UserNemeses | undefined;
}

function findSystem({ system }: RunSpec, loaded?: SystemDefinition): SystemDefinition | undefined {
  return loaded ?? builtInSystems.find(({ name }) => system.module === null && name === system.name);
}

/**
 * Returns the definition of a run's system, without its observer if the run's options turn traces
 * off. Throws like `requireSystem`.
 */
export function systemOf(spec: RunSpec, definitions: Definitions): SystemDefinition {
  const system = requireSystem(spec, definitions);
  const { observer, ...unobserved } = system;
  const when = observer?.traceFile?.when;
  return when === undefined || when(spec.system.options) ? system : unobserved;
}

/**
 * Returns a run's system without calling its module. Throws a UsageError if the run tested a user's
 * system that has not been loaded, or if the loaded system is not the one that the run tested.
 */
export function requireSystem(spec: RunSpec, { system: loaded }: Definitions): SystemDefinition {
  const { name, module } = spec.system;
  const system = findSystem(spec, loaded);
  if (system?.name === name) {
    return system;
  }
  throw new UsageError('bad-option', `the run tested ${name}${loaded === undefined ? '' : `, not ${loaded.name}`}`, {
    remedy:
      module === null
        ? 'Omit --system.'
        : `If you trust its module, pass it with --system. The run used --system ${shellQuote(module)}.`,
  });
}

/** Returns the definition of a run's workload. Throws a UsageError if it has not been loaded. */
export function workloadOf({ workload: { name, module } }: RunSpec, { workload }: Definitions): Workload {
  if (workload?.name === name) {
    return workload;
  }
  if (workload !== undefined && workloads.includes(workload)) {
    throw new UsageError('bad-option', `the run had the workload ${name}, not ${workload.name}`, {
      remedy: 'Omit --workload.',
    });
  }
  if (module === null) {
    return getWorkload(name);
  }
  throw new UsageError('bad-option', `the run had a user-defined workload, ${name}`, {
    remedy: `If you trust its module, pass it with --workload. The run used --workload ${shellQuote(module)}.`,
  });
}

/**
 * Returns the observer that reads a run's traces. A system may define its own (`traces`).
 * Otherwise, if its nodes write a trace file, a Raft observer reads that file; `isComplete` says
 * that it records every kind of event. Any other simulated system gets an observer of the messages
 * between its nodes.
 */
export function traceObserverOf(spec: RunSpec, loaded: SystemObserver | undefined): TraceObserver | undefined {
  const observer = loaded ?? findSystem(spec)?.observer;
  if (observer?.traceFile !== undefined) {
    return observer.traces ?? (observer.traceFile.isComplete ? completeTraceObserver() : raftTraceObserver);
  }
  return observer?.traces ?? (capabilitiesOf(spec).seesEvents ? trafficObserver : undefined);
}
