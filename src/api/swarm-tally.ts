import { mergeErrors } from '../checker/health/failed-requests.ts';
import type { ErrorGroup, OutcomeCounts } from '../checker/verdict.ts';
import { describeServers } from '../controller/spec/servers.ts';
import type { NemesisSpec } from '../nemesis/nemesis.ts';
import type { Milestone } from '../search/swarm/milestones.ts';
import { effectiveFaultsOf, type PassedRuns, type SituationCount, situationKey } from '../search/swarm/situations.ts';
import { maxUnknownRatio } from '../search/swarm/swarm.ts';
import type { SwarmRun } from '../search/swarm/worker.ts';
import { exitStatus, exitStatusOf, mergeStatuses } from './status.ts';

/**
 * A caveat on a swarm's verdict, with the number of affected runs and the lowest of their seeds.
 */
export interface SwarmWarning {
  readonly sentence: string;
  readonly runs: number;
  readonly seed: number;
  /** The kind of fault that had no effect. Set only for warnings about ineffective faults. */
  readonly ineffectiveFault?: string;
}

/** An error, with its count in all runs and the lowest seed that shows it. */
export interface SwarmError extends ErrorGroup {
  readonly seed: number;
}

export interface SwarmCounts {
  /** How many runs were requested, and how many have finished. */
  readonly requested: number;
  readonly completed: number;
  readonly valid: number;
  readonly unknown: number;
  readonly invalid: number;
  /** The number of runs in which the harness failed. */
  readonly failed: number;
  /** The number of runs that were repeated to confirm that they are deterministic. */
  readonly verified: number;
  /**
   * The number of runs with a verdict that tested availability, because their faults left the
   * system able to make progress.
   */
  readonly livenessChecked: number;
  readonly simulatedSeconds: number;
  readonly seconds: number;
  /** The number of events that the simulator has processed in all runs. */
  readonly events: number;
  /** The number of runs of each scenario. */
  readonly scenarios: Readonly<Record<string, number>>;
  /**
   * The number of runs that reached each coverage target: a block of the program's code, or an
   * internal state that the system's observer lists as rare.
   */
  readonly coverage: Readonly<Record<string, number>>;
}

/**
 * Limits the distinct errors that are kept. Messages with random parts never repeat, and would fill
 * the memory of a long swarm.
 */
const maxErrorGroups = 1000;

/** Tallies the results of a swarm, a batch of simulated runs with random options. */
export class SwarmTally {
  readonly notValid: SwarmRun[] = [];
  /** How dependencies were provided, such as `db: installed` for a locally installed server. */
  readonly servers = new Set<string>();
  /** How many runs tested each *situation*, such as a workload, a kind of fault or a scenario. */
  readonly situations = new Map<string, SituationCount>();
  /**
   * The number of valid runs for each combination of a workload and the faults that took effect.
   */
  readonly passed = new Map<string, PassedRuns>();
  readonly milestones = new Set<Milestone>();
  readonly outcomes: OutcomeCounts = { ok: 0, fail: 0, info: 0 };
  errors: readonly SwarmError[] = [];
  readonly #requested: number;
  readonly #startMs = Date.now();
  /** When the last run ended. Time spent shrinking afterwards is not counted. */
  #endMs = this.#startMs;
  /** The exit status of each finished run. */
  readonly #statuses: number[] = [];
  readonly #warnings = new Map<string, SwarmWarning>();
  /**
   * The kinds of faults that took effect in some run. A network fault that was limited to the node
   * `cache` is listed twice: as `network`, and as `network (cache)`.
   */
  readonly #effectiveFaults = new Set<string>();
  /** The kinds of faults that the user asked for. */
  readonly #namedFaults: ReadonlySet<string>;
  /** The names of the workloads that had at least one valid run. */
  readonly #checkedWorkloads = new Set<string>();
  #verified = 0;
  #livenessChecked = 0;
  #virtualNs = 0;
  #events = 0;
  readonly #scenarios = new Map<string, number>();
  readonly #coverage: Map<string, number>;

  constructor(requested: number, rareStates: readonly string[], nemeses: readonly NemesisSpec[] = []) {
    this.#namedFaults = new Set(nemeses.map(({ name }) => name));
    this.#requested = requested;
    this.#coverage = new Map(rareStates.map((state) => [state, 0]));
  }

  add(run: SwarmRun): void {
    const { options } = run;
    this.#endMs = Date.now();
    this.#statuses.push(statusOf(run));
    if (run.valid === true) {
      this.#checkedWorkloads.add(options.workload.name);
      const kind = { workload: options.workload.name, faults: effectiveFaultsOf(run.situations) };
      const key = JSON.stringify(kind);
      this.passed.set(key, { ...kind, runs: 1 + (this.passed.get(key)?.runs ?? 0) });
    } else {
      this.notValid.push(run);
    }
    this.#addWarnings(run);
    this.#addOperations(run);

    this.#scenarios.set(options.scenario, (this.#scenarios.get(options.scenario) ?? 0) + 1);
    for (const situation of run.situations ?? []) {
      const key = situationKey(situation);
      this.situations.set(key, { ...situation, runs: situation.runs + (this.situations.get(key)?.runs ?? 0) });
    }
    for (const milestone of run.milestones ?? []) {
      this.milestones.add(milestone);
    }
    for (const server of describeServers(options.system)) {
      this.servers.add(server);
    }
    if (run.livenessWindows > 0 && run.valid !== 'unknown') {
      this.#livenessChecked++;
    }
    this.#virtualNs += run.virtualNs;
    this.#events += run.eventCount;
    for (const state of run.reachedStates) {
      this.#coverage.set(state, (this.#coverage.get(state) ?? 0) + 1);
    }
  }

  #addOperations({ options: { seed }, outcomes, errors = [] }: SwarmRun): void {
    for (const outcome of ['ok', 'fail', 'info'] as const) {
      this.outcomes[outcome] += outcomes?.[outcome] ?? 0;
    }
    const all = [...this.errors, ...errors.map((error) => ({ ...error, seed }))];
    this.errors = mergeErrors(all.sort((a, b) => a.seed - b.seed)).slice(0, maxErrorGroups);
  }

  #addWarnings({ options, warnings = [], faultKinds = {} }: SwarmRun): void {
    for (const [key, sentence] of new Map(warnings.map((each) => [each.topic ?? each.sentence, each.sentence]))) {
      this.#countWarning({ sentence }, options.seed, key);
    }
    // Also warn of faults that the user asked for, but that this run's scenario left out. A short
    // swarm may never inject them.
    for (const kind of this.#namedFaults) {
      if (!(kind in faultKinds)) {
        this.#countWarning({ sentence: `no ${kind} fault took effect`, ineffectiveFault: kind }, options.seed);
      }
    }
    for (const [kind, tookEffect] of Object.entries(faultKinds)) {
      const fault = withTarget(kind, options);
      if (tookEffect) {
        this.#effectiveFaults.add(kind).add(fault);
      } else {
        this.#countWarning({ sentence: `no ${fault} fault took effect`, ineffectiveFault: fault }, options.seed);
      }
    }
  }

  /** Keeps the lowest seed, so that the example does not depend on the order in which runs end. */
  #countWarning(warning: Omit<SwarmWarning, 'runs' | 'seed'>, seed: number, key = warning.sentence): void {
    const earlier = this.#warnings.get(key);
    const example = earlier !== undefined && earlier.seed < seed ? earlier : { ...warning, seed };
    this.#warnings.set(key, { ...example, runs: (earlier?.runs ?? 0) + 1 });
  }

  /**
   * Counts a passed determinism check: a run that was executed a second time and gave the same
   * result.
   */
  addVerified(): void {
    this.#endMs = Date.now();
    this.#verified++;
  }

  /**
   * Returns the swarm's exit status. An interrupted swarm is not valid, because it completed fewer
   * runs than requested.
   */
  status(interrupted: boolean): number {
    const isUnknown = interrupted || this.#statuses.length === 0 || this.unknownReason() !== null;
    const failureStatuses = this.notValid.filter(({ valid }) => valid !== 'unknown').map(statusOf);
    return mergeStatuses([...failureStatuses, isUnknown ? exitStatus.unknown : exitStatus.valid]);
  }

  /**
   * Explains why the runs with an unknown verdict make the whole swarm unknown. Returns null if
   * they are few, and have left no workload unchecked.
   */
  unknownReason(): string | null {
    const unknown = this.notValid
      .filter(({ valid }) => valid === 'unknown')
      .map(({ options }) => options.workload.name);
    const exempt = this.excusedSeeds().length;
    if (unknown.length - exempt > maxUnknownRatio * (this.#statuses.length - exempt)) {
      return `more than ${100 * maxUnknownRatio} % of the runs could not be checked`;
    }

    // A workload counts as unchecked if it has no valid run, and at least two unknown ones.
    const repeated = unknown.filter((name, index) => unknown.indexOf(name) < index);
    const unchecked = repeated.find((name) => !this.#checkedWorkloads.has(name));
    return unchecked === undefined ? null : `no run of the workload ${unchecked} could be checked`;
  }

  /** The seeds of the unknown runs that do not count towards `unknownReason`. */
  excusedSeeds(): readonly number[] {
    return this.notValid.filter((run) => this.#drewIrrelevantFaults(run)).map(({ options }) => options.seed);
  }

  /**
   * Whether a run's verdict is unknown only because its seed chose faults that cannot affect this
   * system. For example, nodes that do not talk to each other notice no partition. This is assumed
   * if those kinds of faults took effect in no run of the swarm, while other kinds did. Such a run
   * causes a warning, but does not make the swarm unknown.
   */
  #drewIrrelevantFaults({ options, hasPassedChecks, faultKinds = {} }: SwarmRun): boolean {
    const kinds = Object.keys(faultKinds);
    const areIrrelevant =
      kinds.length > 0 &&
      kinds.every((kind) => !this.#effectiveFaults.has(withTarget(kind, options)) && !this.#namedFaults.has(kind));
    return hasPassedChecks === true && areIrrelevant && this.#effectiveFaults.size > 0;
  }

  /**
   * The warnings of the runs. A kind of fault without an effect is listed only if it had none in
   * any run.
   */
  warnings(): readonly SwarmWarning[] {
    return [...this.#warnings.values()].filter(
      ({ ineffectiveFault }) => ineffectiveFault === undefined || !this.#effectiveFaults.has(ineffectiveFault),
    );
  }

  counts(): SwarmCounts {
    const count = (status: number): number => this.#statuses.filter((value) => value === status).length;
    return {
      requested: this.#requested,
      completed: this.#statuses.length,
      valid: count(exitStatus.valid),
      unknown: count(exitStatus.unknown),
      invalid: count(exitStatus.invalid),
      failed: count(exitStatus.failure) + count(exitStatus.usage),
      verified: this.#verified,
      livenessChecked: this.#livenessChecked,
      simulatedSeconds: Math.round(this.#virtualNs / 1e9),
      seconds: (this.#endMs - this.#startMs) / 1000,
      events: this.#events,
      scenarios: Object.fromEntries([...this.#scenarios].sort()),
      coverage: Object.fromEntries(this.#coverage),
    };
  }
}

/** Names a kind of fault with the nodes that a scenario has limited it to: `network (cache)`. */
function withTarget(kind: string, { scenario, nemeses }: SwarmRun['options']): string {
  const targets = new Set(nemeses.filter(({ name }) => name === kind).map(({ options }) => options['nodes']));
  return scenario === 'timed' || targets.size !== 1 || targets.has(undefined) ? kind : `${kind} (${[...targets]})`;
}

function statusOf({ valid, abortCode, isUsageError }: SwarmRun): number {
  if (valid !== null) {
    return exitStatusOf(valid);
  }
  if (isUsageError) {
    return exitStatus.usage;
  }
  return abortCode === undefined ? exitStatus.failure : exitStatus.unknown;
}
