import type { Range } from '../base/duration.ts';
import type { Random } from '../base/random.ts';
import type { FaultTraits } from './fault-traits.ts';

/** The values of a system's options, by name. */
export type SystemOptions = Readonly<Record<string, string>>;

/**
 * Adapts the harness to a system whose internals are known. Every part is optional. Functions
 * receive the system's options, with their defaults.
 */
export interface SystemTuning {
  /** The timeouts and client count of runs in which neither the user nor a scenario sets them. */
  readonly defaults?: {
    readonly opTimeoutMs?: number;
    readonly recoveryTimeoutMs?: number;
    readonly clientsPerNode?: number;
  };
  /**
   * Returns the election timeout and heartbeat interval. From these, the harness derives how fast
   * the system must fail over (unless the system sets `failoverMs`), how often a swarm injects
   * faults, and how much machine load a run tolerates. An election timeout below 300 ms also
   * shortens a simulation's waits and its default operation timeout.
   */
  readonly timing?: (options: SystemOptions) => ElectionTiming;
  /**
   * Throws a UsageError if the options are invalid, or if no correct cluster could pass this run
   * with them.
   */
  readonly validate?: (options: SystemOptions, run: RunConditions) => void;
  /**
   * Translates the name in `--workload NAME` to a built-in workload or the path of a workload's
   * module. Throws a UsageError to refuse a name.
   */
  readonly resolveWorkload?: (name: string) => string;
  /**
   * Skips two checks that only find mistakes in a system's definition: the check that the clients
   * work before the first fault, and the check of the connections that the nodes open.
   */
  readonly skipSetupChecks?: true;
  /**
   * Bugs that `--bug` can enable, to demonstrate that a run detects them. The nodes receive the
   * name as the option `bug`.
   */
  readonly bugs?: readonly BugPreset[];
  readonly swarm?: SwarmTuning;
  /**
   * Simpler system options to try while shrinking a failed run. Each inner array lists
   * alternatives, the simplest first.
   */
  readonly simplify?: (options: SystemOptions) => readonly (readonly SystemOptions[])[];
}

export interface ElectionTiming {
  readonly electionTimeoutMs: Range;
  readonly heartbeatIntervalMs: number;
}

export interface RunConditions {
  readonly workload: string;
  readonly nemeses: readonly { readonly name: string }[];
  readonly backend: 'docker' | 'sim';
  /** The shortest timeout that any client uses for an operation, in milliseconds. */
  readonly opTimeoutMs: number;
  readonly recoveryTimeoutMs: number;
  /** The highest latencies of simulated links and disk syncs. Null in Docker. */
  readonly maxLatencyUs: { readonly link: number; readonly sync: number } | null;
}

/**
 * A planted bug, with the workload, nemeses and options that expose it. They are the defaults of a
 * run with that bug.
 */
export interface BugPreset {
  readonly name: string;
  readonly summary: string;
  readonly workload: string;
  readonly nemeses: readonly string[];
  readonly options?: SystemOptions;
}

/**
 * Chooses a system's options for the runs of a swarm. Options that the user gave take precedence.
 */
export interface SwarmTuning {
  /**
   * Chooses the options that `timing` depends on. The harness then chooses suitable latencies.
   * `options` holds only the options that the user gave. `hasShortFaults` means a short run with
   * faults in quick succession.
   */
  readonly randomTiming: (random: Random, options: SystemOptions, hasShortFaults: boolean) => SystemOptions;
  /** Chooses the other options, once the run's timing, workload and faults are known. */
  readonly randomOptions: (random: Random, run: SwarmRunInfo) => SystemOptions;
}

/** The workload and faults of one run in a swarm. */
export interface SwarmRunInfo {
  /** Whether the faults are short, and strike at steps of the protocol. */
  readonly hasShortFaults: boolean;
  readonly bug: string | null;
  readonly workload: string;
  readonly nemeses: readonly { readonly name: string; readonly options: Readonly<Record<string, string>> }[];
  /** @internal */
  readonly traits: readonly FaultTraits[];
  /** The system's options so far: its timing, and those that the user or the scenario has set. */
  readonly options: SystemOptions;
  readonly operations: number;
  /** The average number of client operations in flight, waiting for the network or a disk. */
  readonly inFlight: number;
}
