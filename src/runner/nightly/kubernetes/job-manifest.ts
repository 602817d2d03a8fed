// Builds the Kubernetes Job that spreads a nightly run over several machines. In this file, "pod"
// and "node" have their Kubernetes meanings.

/** An Indexed Job in which each pod executes one shard. */
export interface JobSpec {
  readonly name: string;
  readonly namespace: string;
  readonly image: string;
  readonly shards: number;
  /** The time that a shard may spend on its runs. */
  readonly budgetMs: number;
  /** The tests and their options. Each pod gets them as JSON. */
  readonly input: object;
  /** The variables that the pods take from the Secret `secretName`, which the user creates. */
  readonly secretKeys: readonly string[];
}

export const secretName = 'raft-chaos';

/** The environment variables of a shard's pod. Kubernetes sets `index`, from 0. */
export const shardVariables = {
  input: 'RAFT_CHAOS_JOB_INPUT',
  jobId: 'RAFT_CHAOS_JOB_ID',
  index: 'JOB_COMPLETION_INDEX',
} as const;

export const shardContainer = 'shard';

/**
 * The exit codes after which a pod is not retried, because it would end in the same way: an invalid
 * or unknown verdict (1, 2), an image that cannot start raft-chaos (126 to 128), or bad usage
 * (254).
 */
const finalExitCodes = [1, 2, 126, 127, 128, 254];
/** The time that a pod gets beyond its budget, to pull the image and to print its results. */
const graceSeconds = 900;

/**
 * Returns the Job's manifest. Its pods meet the `restricted` Pod Security Standard, and have no
 * credentials for Kubernetes.
 */
export function jobManifest({ name, namespace, image, shards, budgetMs, input, secretKeys }: JobSpec): object {
  const labels = { 'app.kubernetes.io/name': 'raft-chaos-shard' };
  const jobId = { fieldRef: { fieldPath: "metadata.labels['batch.kubernetes.io/controller-uid']" } };
  const container = {
    name: shardContainer,
    image,
    // Always pull from a registry, because a node may have cached an older image with the same tag.
    imagePullPolicy: image.includes('/') ? 'Always' : undefined,
    // Merge stderr into stdout. Otherwise a message could land inside a long line of results.
    command: ['sh', '-c', 'exec raft-chaos --config none nightly shard 2>&1'],
    env: [
      // Escape `$`, because Kubernetes would expand `$(NAME)` and `$$`.
      { name: shardVariables.input, value: JSON.stringify(input).replaceAll('$', '\\u0024') },
      { name: shardVariables.jobId, valueFrom: jobId },
      // Start one worker per requested CPU. By default, a pod would use all cores of its node.
      { name: 'RAFT_CHAOS_SIM_WORKERS', valueFrom: { resourceFieldRef: { resource: 'requests.cpu' } } },
      // The keys are optional, so that a pod starts even if one is missing, and can report which.
      ...secretKeys.map((key) => ({
        name: key,
        valueFrom: { secretKeyRef: { name: secretName, key, optional: true } },
      })),
    ],
    resources: { requests: { cpu: '1', memory: '1Gi' }, limits: { memory: '4Gi' } },
    securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } },
  };

  const pod = {
    restartPolicy: 'Never',
    activeDeadlineSeconds: Math.ceil(budgetMs / 1000) + graceSeconds,
    automountServiceAccountToken: false,
    enableServiceLinks: false,
    securityContext: { runAsNonRoot: true, runAsUser: 1000, seccompProfile: { type: 'RuntimeDefault' } },
    containers: [container],
  };

  return {
    apiVersion: 'batch/v1',
    kind: 'Job',
    metadata: { name, namespace, labels: { ...labels } },
    spec: {
      completionMode: 'Indexed',
      completions: shards,
      parallelism: shards,
      backoffLimitPerIndex: 3,
      podFailurePolicy: {
        rules: [
          // An evicted pod is retried whatever its exit code, because the first matching rule wins.
          { action: 'Count', onPodConditions: [{ type: 'DisruptionTarget', status: 'True' }] },
          { action: 'FailIndex', onExitCodes: { operator: 'In', values: finalExitCodes } },
        ],
      },
      // Removes the Job even if the process that created it was killed.
      ttlSecondsAfterFinished: 24 * 3600,
      template: { metadata: { labels }, spec: pod },
    },
  };
}
