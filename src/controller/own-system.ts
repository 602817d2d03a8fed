import { present } from '../base/assert.ts';
import { defaultPatienceMs } from '../checker/health/progress.ts';
import type { GivenNodeOptions, NodeOptions } from '../node/options.ts';
import { plantedBug } from '../node/program/bugs.ts';
import { raft, raftSystem } from '../node/raft.ts';
import { trafficObserver } from '../simulator/tracing/traffic-story.ts';
import type { SystemDefinition } from '../system/definition.ts';
import type { SystemObserver, TraceObserver } from '../system/observer.ts';

/** The run options that depend on the system under test. */
interface TestedOptions extends NodeOptions {
  readonly foreign: { readonly failoverMs: number | null } | null;
  readonly script: object | null;
}

/** The built-in Raft node as a system under test, with default settings. It is used unless the user specifies another system. */
export const ownSystem: SystemDefinition = raft;

/**
 * The faults of disks, power and clocks that default runs of the built-in Raft node have in Docker. The node has no `survives`, because that would
 * restrict its swarms. Leases rest on the rate of clocks, so a node with leases survives only their jumps.
 */
export function ownMachineFaults({ leaseClockDrift }: GivenNodeOptions = {}): readonly string[] {
  return ['power', 'disk', leaseClockDrift === undefined ? 'clock' : 'clock:fault=jump'];
}

/** The system definition for the built-in Raft node, configured with a run's settings. */
function ownSystemOf({ timing, ...options }: NodeOptions): SystemDefinition {
  return raftSystem({ ...options, timing: present(timing, 'a run of our own node has its time-outs') });
}

/** The definition of the system under test. `loaded` is the definition from the user's module, or undefined for the built-in Raft node. */
export function testedSystem(
  options: NodeOptions & { readonly foreign: object | null },
  loaded: SystemDefinition | undefined,
): SystemDefinition {
  return options.foreign === null ? ownSystemOf(options) : present(loaded, 'the module of the system is loaded');
}

/**
 * Returns the observer that parses and checks a run's traces, or undefined if there is none:
 * - The built-in Raft node has its own.
 * - A user's system uses the one in `brought`, which comes from its module.
 * - A simulated user's system without one gets a generic observer, which shows the messages between nodes.
 */
export function traceObserverOf(
  options: NodeOptions & { readonly foreign: object | null; readonly backend: string },
  brought: SystemObserver | undefined,
): TraceObserver | undefined {
  if (options.foreign == null) return ownSystemOf(options).observer?.traces;
  return brought?.traces ?? (options.backend === 'sim' ? trafficObserver : undefined);
}

/** Looks up one of the built-in Raft node's planted bugs by name. Throws a UsageError if there is no such bug. */
export function ownBug(name: string): ReturnType<typeof plantedBug> {
  return plantedBug(name);
}

/** A duration longer than any run, in milliseconds. Used as the failover limit for systems that do not promise availability during faults. */
const longerThanRunsMs = 1e9;

/** How long a healthy majority may go without making progress after a fault, in milliseconds. */
export function patienceMsOf({ foreign, timing }: TestedOptions): number {
  if (foreign !== null) return foreign.failoverMs ?? longerThanRunsMs;
  return Math.max(defaultPatienceMs, 5 * (timing?.electionTimeoutMs[1] ?? 0));
}

/**
 * Whether a run must check that its clients can complete an operation before the first fault. Only a user's system needs this. Scripted runs skip it,
 * because the run that the script came from has already passed the check.
 */
export function hasUntestedClients({ foreign, script }: TestedOptions): boolean {
  return foreign !== null && script === null;
}
