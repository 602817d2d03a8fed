import { counted } from '../checker/verdict.ts';
import type { SwarmRun } from '../controller/swarm/worker.ts';
import type { SystemDefinition } from '../system/definition.ts';
import { exitStatus, exitStatusOf, mergeStatuses } from './terminal.ts';

/** The share of a swarm's runs that may be unknown without making the swarm unknown. Random faults leave too little to check in a few runs. */
const maxUnknownShare = 0.1;

/** A limit of a swarm's verdict, with the number of runs that it applies to and the seed of one. */
export interface SwarmWarning {
  readonly sentence: string;
  readonly runs: number;
  readonly seed: number;
}

/** Tallies the results of a swarm, a batch of simulated runs with random options. */
export class SwarmTally {
  readonly notValid: SwarmRun[] = [];
  readonly #asked: number;
  readonly #startMs = Date.now();
  /** When the last run ended. Time spent shrinking afterwards is not counted. */
  #endMs = this.#startMs;
  readonly #statuses: number[] = [];
  readonly #warnings = new Map<string, SwarmWarning>();
  /** The kinds of faults that took effect in some run. */
  readonly #effective = new Set<string>();
  /** The workloads of valid runs. */
  readonly #checked = new Set<string>();
  #verified = 0;
  #demanding = 0;
  #virtualNs = 0;
  #events = 0;
  readonly #rareStates: readonly string[];
  /**
   * For each coverage target, the number of runs that reached it. A target is a block of the program's code, or a rarely reached state in which the
   * system's definition says bugs are likely to hide.
   */
  readonly #reached: Map<string, number>;

  constructor(asked: number, { observer }: SystemDefinition) {
    this.#asked = asked;
    this.#rareStates = observer?.rareStates ?? [];
    this.#reached = new Map(this.#rareStates.map((state) => [state, 0]));
  }

  add(run: SwarmRun): void {
    this.#endMs = Date.now();
    const { options, warnings = [], faultKinds = {} } = run;
    this.#statuses.push(statusOf(run));
    if (run.valid === true) this.#checked.add(options.workload);
    const idle = Object.keys(faultKinds).filter((kind) => !faultKinds[kind]);
    for (const kind of Object.keys(faultKinds)) if (faultKinds[kind]) this.#effective.add(kind);
    for (const sentence of [...warnings, ...idle.map(withoutEffect)]) {
      const { runs = 0, seed = options.seed } = this.#warnings.get(sentence) ?? {};
      this.#warnings.set(sentence, { sentence, runs: runs + 1, seed: Math.min(seed, options.seed) });
    }
    if (run.valid !== true) this.notValid.push(run);
    if (run.fairWindows > 0) this.#demanding++;
    this.#virtualNs += run.virtualNs;
    this.#events += run.eventCount;
    for (const state of run.reachedStates) this.#reached.set(state, (this.#reached.get(state) ?? 0) + 1);
  }

  /** Counts a passed determinism check: a run that was executed a second time and gave the same result. */
  verified(): void {
    this.#endMs = Date.now();
    this.#verified++;
  }

  /** Returns the swarm's exit status. An interrupted swarm is not valid, because it completed fewer runs than requested. */
  status(interrupted: boolean): number {
    const isUnknown = interrupted || this.#statuses.length === 0 || this.whyUnknown() !== null;
    const decisive = this.notValid.filter(({ valid }) => valid !== 'unknown').map(statusOf);
    return mergeStatuses([...decisive, isUnknown ? exitStatus.unknown : exitStatus.valid]);
  }

  /** Says why the unknown runs decide the swarm's status. Returns null if they are few, and spread over the workloads. */
  whyUnknown(): string | null {
    const unknown = this.notValid.filter(({ valid }) => valid === 'unknown').map(({ options }) => options.workload);
    if (unknown.length > maxUnknownShare * this.#statuses.length)
      return `more than ${100 * maxUnknownShare} % of the runs could not be checked`;
    const never = unknown.find((name, index) => !this.#checked.has(name) && unknown.indexOf(name) < index);
    return never === undefined ? null : `no run of the workload ${never} could be checked`;
  }

  /** The warnings of the runs. A kind of fault without an effect is listed only if it had none in any run. */
  warnings(): readonly SwarmWarning[] {
    const disproved = [...this.#effective].map(withoutEffect);
    return [...this.#warnings.values()].filter(({ sentence }) => !disproved.includes(sentence));
  }

  counts() {
    const count = (status: number): number => this.#statuses.filter((each) => each === status).length;
    return {
      made: this.#statuses.length,
      valid: count(exitStatus.valid),
      unknown: count(exitStatus.unknown),
      invalid: count(exitStatus.invalid),
      failed: count(exitStatus.failure) + count(exitStatus.usage),
      verified: this.#verified,
      demandingProgress: this.#demanding,
      simulatedSeconds: Math.round(this.#virtualNs / 1e9),
      seconds: (this.#endMs - this.#startMs) / 1000,
      events: this.#events,
      runsReaching: Object.fromEntries(this.#reached),
    };
  }

  line(): string {
    const { made, valid, unknown, invalid, failed, simulatedSeconds, seconds } = this.counts();
    const failures = failed === 0 ? '' : `, ${failed} failed`;
    const speed = Math.round(simulatedSeconds / Math.max(seconds, 0.001));
    return (
      `${made} of ${this.#asked} runs: ${valid} valid, ${invalid} invalid, ${unknown} unknown${failures}; ` +
      `${simulatedSeconds} s simulated in ${Math.round(seconds)} s, ${speed} times real time`
    );
  }

  /**
   * Describes how thorough the swarm was, with two counts. One is the runs that tested availability, because their faults left the system able to
   * make progress. The other is the runs that were executed twice to confirm that they are deterministic.
   */
  demands(): string {
    const { verified, demandingProgress } = this.counts();
    return `${demandingProgress} demanded progress during faults; ${verified} were made twice and were the same`;
  }

  /**
   * Describes the coverage of the system's rare states, which are hard-to-reach states in which bugs are likely to hide. Says how many were reached
   * and lists the others, since the runs cannot have triggered any bug that depends on those. Then lists the states that at most a fifth of the runs
   * reached, rarest first. Empty if the system defines no rare states.
   */
  coverage(): readonly string[] {
    const rare = this.#rareStates.map((state) => ({ state, runs: this.#reached.get(state) ?? 0 }));
    const never = rare.filter(({ runs }) => runs === 0).map(({ state }) => state);
    const count = `${rare.length - never.length} of ${rare.length} rare states were reached`;
    const seldom = rare
      .filter(({ runs }) => runs > 0 && 5 * runs <= this.#statuses.length)
      .sort((a, b) => a.runs - b.runs)
      .map(({ state, runs }) => `  in ${counted(runs, 'run')}: ${state}`);
    return rare.length === 0 ? [] : [never.length === 0 ? count : `${count}; never: ${never.join('; ')}`, ...seldom];
  }
}

function statusOf({ valid, abortCode, isRefused }: SwarmRun): number {
  if (valid !== null) return exitStatusOf(valid);
  if (isRefused) return exitStatus.usage;
  return abortCode === undefined ? exitStatus.failure : exitStatus.unknown;
}

function withoutEffect(kind: string): string {
  return `no fault of the kind ${kind} took effect`;
}
