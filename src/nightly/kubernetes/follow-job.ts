import { setTimeout as sleep } from 'node:timers/promises';
import { ChaosError } from '../../base/errors.ts';
import type { Interrupt } from '../../base/interrupt.ts';
import type { Kubectl } from '../../cluster/kubernetes/kubectl.ts';
import { shardContainer } from './job-manifest.ts';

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
 * Waits for an Indexed Job, and reads the log of each pod as soon as it ends, because its node may
 * be removed. Resolves to null when the Job has ended or the wait was interrupted, and otherwise to
 * the reason why it is stuck. Rejects if there is no such Job.
 */
export async function followJob(kubectl: Kubectl, name: string, options: FollowOptions): Promise<string | null> {
  const { interrupt, pendingTimeoutMs, onPod, warn } = options;
  const { metadata, spec } = await kubectl.json<Job>(['get', `job/${name}`]);
  const selector = `--selector=batch.kubernetes.io/controller-uid=${metadata.uid}`;
  const fetched = new Set<string>();
  const followed = new Set<string>();
  const problems = new Set<string>();
  let lastActiveMs = Date.now();
  const report = (problem: string | undefined): void => {
    // The set is ordered by the latest occurrence.
    if (problem === undefined) {
      return;
    }
    if (!problems.delete(problem)) {
      warn(problem);
    }
    problems.add(problem);
  };
  /** The API server or a node may be unreachable for a while. The next poll tries again. */
  const tolerate = (error: unknown): false => {
    if (!(error instanceof ChaosError && error.code.startsWith('kubectl-'))) {
      throw error;
    }
    report(error.message);
    return false;
  };
  const fetchLog = async (pod: Pod, flags: readonly string[] = []): Promise<void> => {
    const args = ['logs', pod.metadata.name, `--container=${shardContainer}`, `--limit-bytes=${maxLogBytes}`];
    onPod({
      ...describePod(pod, spec.completions),
      log: await kubectl.run([...args, ...flags], { timeoutMs: 120_000 }),
    });
    fetched.add(pod.metadata.name);
    lastActiveMs = Date.now();
  };
  /**
   * The log of a pod that is being deleted vanishes when it exits. There is only one attempt,
   * because its node may be dead.
   */
  const followLog = async (pod: Pod): Promise<void> => {
    if (followed.has(pod.metadata.name)) {
      return;
    }
    followed.add(pod.metadata.name);
    await fetchLog(pod, ['--follow', '--request-timeout=40s']).catch(tolerate);
  };
  const poll = async (): Promise<boolean> => {
    // The Job is read first, so that the list of an ended Job has all its pods.
    const job = await kubectl.json<Job>(['get', `job/${name}`]);
    const { items: pods } = await kubectl.json<{ items: readonly Pod[] }>(['get', 'pods', selector]);
    await Promise.all(pods.filter((pod) => pod.status.phase === 'Running' && !isRunning(pod)).map(followLog));
    const unread = () => pods.filter((pod) => hasLog(pod) && !fetched.has(pod.metadata.name));
    for (const pod of unread()) {
      if (!interrupt.forced) {
        await fetchLog(pod).catch(tolerate);
      }
    }
    if (hasEnded(job)) {
      return unread().length === 0;
    }
    if (pods.some(isRunning)) {
      lastActiveMs = Date.now();
    } else {
      report(pods.map(pendingReason).find(Boolean) ?? (await creationError(kubectl, metadata.uid)));
    }
    return false;
  };
  while (!(await poll().catch(tolerate)) && !interrupt.requested) {
    if (Date.now() - lastActiveMs > pendingTimeoutMs) {
      return [...problems].at(-1) ?? 'its pods have not started';
    }
    await sleep(pollIntervalMs);
  }
  return null;
}

function hasEnded({ status: { conditions = [] } }: Job): boolean {
  return conditions.some(({ type, status }) => ['Complete', 'Failed'].includes(type) && status === 'True');
}

/** A pod on a dead node keeps its phase, but is marked for deletion. */
function isRunning({ metadata, status }: Pod): boolean {
  return status.phase === 'Running' && metadata.deletionTimestamp === undefined;
}

/**
 * The kubelet removes the container of a pod that it has evicted, and then reports its status as
 * unknown.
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

/** Only an event says why a quota or an admission policy has refused a pod. */
async function creationError(kubectl: Kubectl, uid: string): Promise<string | undefined> {
  const args = ['get', 'events', `--field-selector=involvedObject.uid=${uid},reason=FailedCreate`];
  return (await kubectl.json<{ items: readonly { message: string }[] }>(args)).items[0]?.message;
}
