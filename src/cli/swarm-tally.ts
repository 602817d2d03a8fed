import { counted } from '../checker/verdict.ts';
import type { SwarmRun } from '../controller/swarm/worker.ts';
import type { SystemDefinition } from '../system/definition.ts';
import { exitStatus, exitStatusOf } from './terminal.ts';

/** Tallies the results of a swarm, a batch of simulated runs with random options. */
export class SwarmTally {
  readonly notValid: SwarmRun[] = [];
  readonly #asked: number;
  readonly #startMs = Date.now();
  /** When the last run ended. Time spent shrinking afterwards is not counted. */
  #endMs = this.#startMs;
  readonly #statuses: number[] = [];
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
    const withoutVerdict = run.abortCode === undefined ? exitStatus.failure : exitStatus.unknown;
    this.#statuses.push(run.valid === null ? withoutVerdict : exitStatusOf(run.valid));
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

  /** Returns the exit statuses of all runs. Appends `unknown` if the swarm was interrupted, because it completed fewer runs than requested. */
  statuses(interrupted: boolean): readonly number[] {
    if (this.#statuses.length === 0) return [exitStatus.failure];
    return interrupted ? [...this.#statuses, exitStatus.unknown] : this.#statuses;
  }

  counts() {
    const count = (status: number): number => this.#statuses.filter((each) => each === status).length;
    return {
      made: this.#statuses.length,
      valid: count(exitStatus.valid),
      unknown: count(exitStatus.unknown),
      invalid: count(exitStatus.invalid),
      failed: count(exitStatus.failure),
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
