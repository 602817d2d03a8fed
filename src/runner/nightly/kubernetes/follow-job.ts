// Follows a Kubernetes Job by polling. Each of the Job's pods executes one shard, and prints its
// results to its log. A log vanishes with its pod or machine, so each log is read as soon as its
// pod has ended. "Pod" and "node" have their Kubernetes meanings here.

import { setTimeout as sleep } from 'node:timers/promises';
import { ChaosError } from '../../../base/errors.ts';
import type { Interrupt } from '../../../base/interrupt.ts';
import type { Kubectl } from '../../../cluster/kubernetes/kubectl.ts';
import { shardContainer } from './job-manifest.ts';

/** This and the next two types have only the fields of Kubernetes' objects that are used here. */
interface Condition {
  readonly type: string;
  readonly status: string;
  readonly message?: string;
}

interface Job {
  readonly metadata: { readonly uid: string };
  readonly spec: { readonly completions: number };
  readonly status: { readonly conditions?: readonly Condition[] };
}

interface Pod {
  readonly metadata: {
    readonly name: string;
    readonly deletionTimestamp?: string;
    readonly annotations?: Readonly<Record<string, string>>;
  };
  readonly status: {
    readonly phase: string;
    readonly conditions?: readonly Condition[];
    readonly containerStatuses?: readonly {
      readonly state: {
        readonly waiting?: { readonly reason?: string; readonly message?: string };
        readonly terminated?: { readonly reason?: string; readonly exitCode: number };
      };
    }[];
  };
}

/** A pod of a Job whose container has exited. */
export interface EndedPod {
  readonly shard: { readonly number: number; readonly count: number };
  /** Whether an earlier pod of the same shard was lost. */
  readonly isRetry: boolean;
  /** How it ended, such as `pod x: OOMKilled, exit code 137`. */
  readonly description: string;
  readonly log: string;
}

interface FollowOptions {
  readonly interrupt: Interrupt;
  /** How long to wait while no pod is known to be running. */
  readonly pendingTimeoutMs: number;
  readonly onPod: (pod: EndedPod) => void;
  readonly warn: (message: string) => void;
}

const pollIntervalMs = 2000;
const maxLogBytes = 64 * 2 ** 20;

/**
 * Waits for an Indexed Job. Resolves to null when it has ended or the wait was interrupted, and
 * otherwise to the reason why it is stuck. Rejects if there is no such Job.
 */
export async function followJob(kubectl: Kubectl, name: string, options: FollowOptions): Promise<string | null> {
  const job = await kubectl.json<Job>(['get', `job/${name}`]);
  return new JobFollower(kubectl, name, job, options).follow();
}

class JobFollower {
  readonly #kubectl: Kubectl;
  readonly #name: string;
  readonly #uid: string;
  readonly #shardCount: number;
  readonly #options: FollowOptions;
  /** The names of the pods whose log has been read. */
  readonly #readPods = new Set<string>();
  /** The names of the pods whose log was requested while they were being deleted. */
  readonly #streamedPods = new Set<string>();
  readonly #reportedProblems = new Set<string>();
  #lastProblem = 'its pods have not started';
  /** When a pod was last seen running, or delivered its log. */
  #lastActiveMs = Date.now();

  constructor(kubectl: Kubectl, name: string, { metadata, spec }: Job, options: FollowOptions) {
    this.#kubectl = kubectl;
    this.#name = name;
    this.#uid = metadata.uid;
    this.#shardCount = spec.completions;
    this.#options = options;
  }

  async follow(): Promise<string | null> {
    const { interrupt, pendingTimeoutMs } = this.#options;
    for (;;) {
      const isDone = await this.#tolerateOutage(this.#poll());
      if (isDone || interrupt.requested) {
        return null;
      }
      if (Date.now() - this.#lastActiveMs > pendingTimeoutMs) {
        return this.#lastProblem;
      }
      await sleep(pollIntervalMs);
    }
  }

  /** Resolves to true if the Job has ended, and all logs have been read. */
  async #poll(): Promise<boolean> {
    // Read the Job before its pods. If the Job has ended, the list of pods is then complete.
    const job = await this.#kubectl.json<Job>(['get', `job/${this.#name}`]);
    const selector = `--selector=batch.kubernetes.io/controller-uid=${this.#uid}`;
    const { items: pods } = await this.#kubectl.json<{ items: readonly Pod[] }>(['get', 'pods', selector]);

    await Promise.all(pods.filter(isBeingDeleted).map((pod) => this.#streamLog(pod)));
    for (const pod of pods) {
      if (this.#hasUnreadLog(pod) && !this.#options.interrupt.forced) {
        await this.#tolerateOutage(this.#readLog(pod));
      }
    }
    if (hasEnded(job)) {
      return !pods.some((pod) => this.#hasUnreadLog(pod));
    }

    if (pods.some(isRunning)) {
      this.#lastActiveMs = Date.now();
      return false;
    }
    const reason = pods.map(pendingReason).find(Boolean) ?? (await creationError(this.#kubectl, this.#uid));
    if (reason !== undefined) {
      this.#reportOnce(reason);
    }
    return false;
  }

  #hasUnreadLog(pod: Pod): boolean {
    return hasLog(pod) && !this.#readPods.has(pod.metadata.name);
  }

  async #readLog(pod: Pod, flags: readonly string[] = []): Promise<void> {
    const args = ['logs', pod.metadata.name, `--container=${shardContainer}`, `--limit-bytes=${maxLogBytes}`];
    const log = await this.#kubectl.run([...args, ...flags], { timeoutMs: 120_000 });
    this.#options.onPod({ ...describePod(pod, this.#shardCount), log });
    this.#readPods.add(pod.metadata.name);
    this.#lastActiveMs = Date.now();
  }

  /**
   * Follows the log of a pod that is being deleted, because the log will vanish as soon as the pod
   * exits. There is only one attempt, because the pod's node may be dead.
   */
  async #streamLog(pod: Pod): Promise<void> {
    if (!this.#streamedPods.has(pod.metadata.name)) {
      this.#streamedPods.add(pod.metadata.name);
      await this.#tolerateOutage(this.#readLog(pod, ['--follow', '--request-timeout=40s']));
    }
  }

  /** Turns a failure of kubectl into a warning: the cluster may be unreachable for a while. */
  async #tolerateOutage<Result>(request: Promise<Result>): Promise<Result | null> {
    try {
      return await request;
    } catch (error) {
      if (error instanceof ChaosError && error.code.startsWith('kubectl-')) {
        this.#reportOnce(error.message);
        return null;
      }
      throw error;
    }
  }

  #reportOnce(problem: string): void {
    this.#lastProblem = problem;
    if (!this.#reportedProblems.has(problem)) {
      this.#reportedProblems.add(problem);
      this.#options.warn(problem);
    }
  }
}

function hasEnded({ status: { conditions = [] } }: Job): boolean {
  return conditions.some(({ type, status }) => ['Complete', 'Failed'].includes(type) && status === 'True');
}

/** A pod on a dead node keeps its phase, but is marked for deletion. */
function isRunning({ metadata, status }: Pod): boolean {
  return status.phase === 'Running' && metadata.deletionTimestamp === undefined;
}

function isBeingDeleted({ metadata, status }: Pod): boolean {
  return status.phase === 'Running' && metadata.deletionTimestamp !== undefined;
}

/**
 * Whether a pod's container has exited and left a log. An evicted pod has no log: the kubelet
 * removes its container, and reports the status as unknown.
 */
function hasLog({ status }: Pod): boolean {
  const terminated = status.containerStatuses?.[0]?.state.terminated;
  return terminated !== undefined && terminated.reason !== 'ContainerStatusUnknown';
}

function describePod({ metadata: { name, annotations = {} }, status }: Pod, count: number): Omit<EndedPod, 'log'> {
  const { reason, exitCode } = status.containerStatuses?.[0]?.state.terminated ?? {};
  return {
    shard: { number: Number(annotations['batch.kubernetes.io/job-completion-index']) + 1, count },
    isRetry: Number(annotations['batch.kubernetes.io/job-index-failure-count']) > 0,
    description: `pod ${name}: ${exitCode === undefined ? 'deleted' : `${reason}, exit code ${exitCode}`}`,
  };
}

function pendingReason({ status }: Pod): string | undefined {
  const waiting = status.containerStatuses?.[0]?.state.waiting;
  if (waiting?.message !== undefined) {
    return `${waiting.reason}: ${waiting.message}`;
  }
  return status.conditions?.find(({ type }) => type === 'PodScheduled')?.message;
}

/** Returns why a quota or an admission policy has refused a pod. Only events record the reason. */
async function creationError(kubectl: Kubectl, uid: string): Promise<string | undefined> {
  const args = ['get', 'events', `--field-selector=involvedObject.uid=${uid},reason=FailedCreate`];
  return (await kubectl.json<{ items: readonly { message: string }[] }>(args)).items[0]?.message;
}
