import { UsageError } from '../../base/errors.ts';

/** The fields of a Pod (API version v1) that are used here. */
export interface PodObject {
  readonly metadata: {
    readonly name: string;
    readonly uid: string;
    readonly deletionTimestamp?: string;
    readonly annotations?: Readonly<Record<string, string>>;
    readonly ownerReferences?: readonly { readonly kind: string }[];
  };
  readonly spec: {
    readonly containers: readonly Container[];
    readonly restartPolicy: string;
    readonly terminationGracePeriodSeconds: number;
    readonly nodeName?: string;
    readonly hostname?: string;
    readonly subdomain?: string;
    readonly hostNetwork?: boolean;
    readonly hostPID?: boolean;
    readonly shareProcessNamespace?: boolean;
  };
  readonly status: {
    readonly phase: string;
    readonly podIP?: string;
    readonly podIPs?: readonly { readonly ip: string }[];
    readonly conditions?: readonly { readonly type: string; readonly status: string; readonly message?: string }[];
    readonly containerStatuses?: readonly ContainerStatus[];
    readonly ephemeralContainerStatuses?: readonly ContainerStatus[];
  };
}

export interface Container {
  readonly name: string;
  readonly image: string;
  readonly livenessProbe?: object;
  readonly startupProbe?: object;
  readonly resources: { readonly limits?: { readonly memory?: string } };
  readonly volumeMounts?: readonly VolumeMount[];
}

export interface VolumeMount {
  readonly name: string;
  readonly mountPath: string;
  readonly subPath?: string;
  readonly subPathExpr?: string;
}

export interface ContainerStatus {
  readonly name: string;
  /** Changes with every restart. */
  readonly containerID?: string;
  readonly restartCount: number;
  /** Whether the startup probe has passed. */
  readonly started?: boolean;
  readonly state: ContainerState;
  readonly lastState: ContainerState;
}

interface ContainerState {
  readonly running?: object;
  readonly waiting?: { readonly reason?: string; readonly message?: string };
  readonly terminated?: Termination;
}

export interface Termination {
  readonly containerID?: string;
  readonly exitCode: number;
  readonly startedAt?: string;
  readonly finishedAt?: string;
  readonly reason?: string;
  readonly message?: string;
}

const sharedNamespaces = ['hostNetwork', 'hostPID', 'shareProcessNamespace'] as const;

/**
 * Returns the container with this name, or by default the one that kubectl would choose. Throws a
 * UsageError if faults cannot be confined to it.
 */
export function targetContainer({ metadata, spec, status }: PodObject, requested: string | undefined): Container {
  const refuse = (problem: string, remedy: string) =>
    new UsageError('bad-system', `the pod ${metadata.name} ${problem}`, { remedy });

  const shared = sharedNamespaces.find((setting) => spec[setting] === true);
  if (shared !== undefined) {
    throw refuse(`has ${shared}, so faults would also hit other processes`, 'Deploy it without that setting.');
  }
  if (status.podIPs?.some(({ ip }) => ip.includes(':'))) {
    throw refuse('has an IPv6 address, which partitions would not cut', 'Use a cluster with IPv4 only.');
  }
  if (spec.restartPolicy !== 'Always') {
    throw refuse(`has restartPolicy ${spec.restartPolicy}, so it might not return after a kill`, 'Set it to Always.');
  }

  const names = spec.containers.map(({ name }) => name);
  const name = requested ?? metadata.annotations?.['kubectl.kubernetes.io/default-container'] ?? names[0];
  const container = spec.containers.find((candidate) => candidate.name === name);
  if (container === undefined) {
    throw refuse(`has no container ${name}`, `Set \`containerName\` of the image to one of ${names.join(', ')}.`);
  }
  return container;
}

/**
 * Whether a controller may create a pod of the same name if this one is deleted. StatefulSets and
 * most operators do.
 */
export function keepsName({ metadata }: PodObject): boolean {
  const renaming = ['ReplicaSet', 'ReplicationController', 'DaemonSet', 'Job', 'Node'];
  return metadata.ownerReferences?.some(({ kind }) => !renaming.includes(kind)) === true;
}

/** Whether the pod is gone, or is being deleted or evicted. */
export function isTerminating(pod: PodObject | undefined): boolean {
  if (pod === undefined || pod.metadata.deletionTimestamp !== undefined) {
    return true;
  }
  return pod.status.conditions?.some(({ type, status }) => type === 'DisruptionTarget' && status === 'True') === true;
}

/** Says why a pod's containers do not run. */
export function describePending(pod: PodObject | undefined): string {
  if (pod === undefined) {
    return 'it does not exist';
  }
  const { phase, conditions = [], containerStatuses = [] } = pod.status;
  const waiting = containerStatuses.find(({ state }) => state.waiting !== undefined)?.state.waiting;
  return waiting?.message ?? waiting?.reason ?? conditions.find(({ message }) => message)?.message ?? phase;
}
