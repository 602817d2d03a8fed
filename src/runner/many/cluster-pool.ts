// Decides how many runs in containers execute at once, for nightly runs and for `run --seeds`.
//
// Every second, the pool samples the machine's CPU and memory, and the stalls that its runs report.
// It starts another run if the last minute's samples predict that the run fits. It never stops one:
// it shrinks by not replacing those that end. One run always executes, however busy the machine is.

import { UsageError } from '../../base/errors.ts';
import { type MachineUsage, usageMeter } from '../../base/real/machine-usage.ts';
import { engineCapacity } from '../../controller/backend.ts';
import type { RunProgress } from '../../controller/store/stored-run.ts';
import type { ProgressEvent } from '../progress.ts';
import type { RunOutcome } from './record.ts';
import type { Pool, ResolvedRun } from './run-many.ts';

type Execute = (run: ResolvedRun, emit: (event: ProgressEvent) => void) => Promise<RunOutcome>;

/** A run's latest report. Empty until its process has loaded. */
type RunState = Partial<Pick<RunProgress, 'phase' | 'stalledShare'>>;

interface Sample extends MachineUsage {
  /** The number of clusters at work. */
  readonly clusters: number;
  /** The sum of their `stalledShare`. */
  readonly stalled: number;
}

const sampleMs = 1000;
const maxSamples = 60;
/** The pool may double once it has this many samples of its size. */
const minSamples = 6;
/** A start costs several times as much CPU as a cluster at work, so starts are this far apart. */
const staggerMs = 3000;
/** On a busy machine, a run's process may need this long to report its first phase. */
const maxLoadingMs = 20_000;
/** All containers share the kernel's table of neighbours, which has 1,024 entries by default. */
const maxClusters = 32;
/** The share of the CPUs and of the memory that may be in use. */
const maxUsage = 0.9;
/** The pool is mostly below its size, because it does not replace a run at once. */
const maxMeanUsage = 0.97;
/** A burst may ask for a little more CPU time than there is, which only delays it. */
const maxBurstUsage = 1.15;
/** A full machine hides how much more its clusters would use. */
const saturatedUsage = 1.25;
/** A node's memory grows with its log, and a controller's with its history. */
const memoryGrowth = 1.5;
/** The share of their time that runs may lose to stalls, which a slow disk causes too. */
const maxStalledShare = 0.05;

interface PoolRequest {
  readonly parallel?: number | undefined;
  readonly hasExistingNodes: boolean;
  readonly isOnKubernetes: boolean;
  /** Anything else that allows only one run at a time. */
  readonly obstacle?: string | undefined;
}

/** Returns null if the size is to be measured. Throws a UsageError if `parallel` is impossible. */
export function poolSizeOf({ parallel, hasExistingNodes, isOnKubernetes, obstacle }: PoolRequest): number | null {
  const reason =
    obstacle ||
    (hasExistingNodes && 'Compose services or pods that are already running') ||
    (!isOnKubernetes && process.env['RAFT_CHAOS_SUBNET'] && 'RAFT_CHAOS_SUBNET, which has room for one cluster');
  if (reason && (parallel ?? 1) > 1) {
    throw new UsageError('bad-option', `--parallel cannot be combined with ${reason}`, { remedy: 'Omit --parallel.' });
  }
  // The machines of a Kubernetes cluster cannot be measured from here, and others may need them.
  return parallel ?? (reason || isOnKubernetes ? 1 : null);
}

/** Has room for `size` runs, or for as many as fit the machine if that is null. */
export class ClusterPool implements Pool {
  readonly #size: number | null;
  readonly #execute: Execute;
  readonly #capacity: () => Promise<number>;
  readonly #forecast: Forecast;
  readonly #running = new Set<RunState>();
  readonly #loadedByMs = Date.now() + maxLoadingMs;
  #limit: number | null;
  #lastStartMs = Date.now();
  #lastSampleMs = Date.now();
  #hasImages = false;

  constructor(size: number | null, execute: Execute, machine = { measure: usageMeter(), capacity: engineCapacity }) {
    this.#size = size;
    this.#limit = size;
    this.#execute = execute;
    this.#capacity = machine.capacity;
    this.#forecast = new Forecast(machine.measure);
  }

  async hasRoom(running: number): Promise<boolean> {
    // Starts are decided once for each sample. A timer may fire a little early.
    if (Date.now() - this.#lastSampleMs < 0.9 * sampleMs) {
      return false;
    }
    this.#lastSampleMs = Date.now();
    this.#limit ??= this.#hasImages ? Math.min(maxClusters, await this.#capacity()) : null;
    const states = [...this.#running];
    this.#forecast.sample(states);

    // The first run builds the images, which the others would otherwise build too.
    const isStarting = Date.now() < this.#loadedByMs || states.some(({ phase }) => phase !== undefined);
    const isDue = Date.now() - this.#lastStartMs >= staggerMs && (this.#hasImages || !isStarting);
    return isDue && running < (this.#limit ?? 1) && (this.#size !== null || this.#forecast.fits(running + 1));
  }

  execute(run: ResolvedRun): Promise<RunOutcome> {
    const state: RunState = {};
    this.#running.add(state);
    this.#lastStartMs = Date.now();
    const emit = (event: ProgressEvent): void => {
      if (event.type === 'phase') {
        Object.assign(state, { phase: event.phase, stalledShare: event.stalledShare });
        this.#hasImages ||= event.phase === 'running';
      }
      run.emit?.(event);
    };
    return this.#execute(run, emit).finally(() => this.#running.delete(state));
  }
}

/** Predicts what more clusters would use. Other programs' CPU time counts as the clusters'. */
class Forecast {
  readonly #measure: () => MachineUsage;
  readonly #idleMemory: number;
  #samples: readonly Sample[] = [];
  /** The CPU usage of the last few seconds, as an exponential moving average. */
  #recentCpu = 0;

  constructor(measure: () => MachineUsage) {
    this.#measure = measure;
    this.#idleMemory = measure().memory;
  }

  sample(runs: readonly RunState[]): void {
    const usage = this.#measure();
    this.#recentCpu = (this.#recentCpu + usage.cpu) / 2;
    const started = runs.filter(({ phase }) => phase !== undefined && phase !== 'starting the cluster');
    const working = started.filter(({ phase }) => phase !== 'quiet time');
    // A start may build an image, or wait idly, so it says nothing about the cost of a cluster. But
    // a large pool is never without one.
    if (working.length > 0 && started.length >= 0.85 * runs.length) {
      const stalled = working.reduce((sum, { stalledShare = 0 }) => sum + stalledShare, 0);
      const cpu = usage.cpu < 0.995 ? usage.cpu : saturatedUsage;
      this.#samples = [...this.#samples, { ...usage, cpu, clusters: working.length, stalled }].slice(-maxSamples);
    }
  }

  fits(count: number): boolean {
    const samples = this.#samples;
    if (samples.length < minSamples) {
      return false;
    }
    const total = (select: (sample: Sample) => number) => samples.reduce((sum, sample) => sum + select(sample), 0);
    const clusterSeconds = total(({ clusters }) => clusters);
    const perCluster = (select: (sample: Sample) => number) => total(select) / clusterSeconds;

    // One standard deviation is kept free for bursts, such as the restart of a JVM. Clusters are
    // independent, so their variances add up.
    const mean = perCluster(({ cpu }) => cpu);
    const variance = perCluster(({ cpu, clusters }) => (cpu - clusters * mean) ** 2);
    const cpu = count * mean + Math.sqrt(count * variance);
    const peakMemory = Math.max(...samples.map(({ memory, clusters }) => (memory - this.#idleMemory) / clusters));
    const memory = this.#idleMemory + count * memoryGrowth * peakMemory;

    const isStalling = perCluster(({ stalled }) => stalled) > maxStalledShare;
    const tried = Math.min(...samples.slice(-minSamples).map(({ clusters }) => clusters));
    const maxCount = isStalling ? Math.round(clusterSeconds / samples.length) - 1 : 2 * tried;
    // A run at full speed takes all the CPU time that is left, long before the mean shows that.
    return (
      count <= maxCount &&
      cpu <= maxBurstUsage &&
      count * mean <= maxMeanUsage &&
      Math.max(memory, this.#recentCpu) <= maxUsage
    );
  }
}
