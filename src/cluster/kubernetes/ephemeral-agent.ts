// Puts an agent into a running pod as an ephemeral container, as `kubectl debug` does, and talks to
// it through `kubectl attach`. Such a container can be neither restarted nor removed, so an
// `EphemeralAgent` is used once, and pod-tracker.ts replaces it when needed.

import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { ChaosError, errorCode } from '../../base/errors.ts';
import { duplexOf } from '../agent/pipe.ts';
import { type AgentLink, connectAgent, relayCommand } from '../containers/agent-link.ts';
import { imageSettings, throwIfUnpullable } from './images.ts';
import { endCall, type Kubectl } from './kubectl.ts';
import type { ContainerStatus, PodObject, VolumeMount } from './pod-object.ts';
import type { PodWatch } from './pod-watch.ts';

/** The access to Kubernetes and the image that all agents of a run share. */
export interface AgentContext {
  readonly kubectl: Kubectl;
  readonly watch: PodWatch;
  readonly agentImage: string;
}

/**
 * Each pod gets two agents. The `network` agent injects link faults and reads the data volumes, and
 * lives as long as the pod. The `process` agent pauses and kills the container `target`, and dies
 * with it.
 */
export type AgentRole =
  | { readonly kind: 'network'; readonly mounts: readonly VolumeMount[] }
  | { readonly kind: 'process'; readonly target: string };

/**
 * An agent that has heard nothing for this long undoes its faults and exits. The timeout is needed
 * because a broken connection does not always close the agent's stdin.
 */
export const idleTimeoutMs = 30_000;
const heartbeatIntervalMs = 3000;
/** This timeout includes the time to pull the image. */
const startTimeoutMs = 180_000;
/** How long kubectl gets to exit by itself after the agent's input is closed. */
const exitTimeoutMs = 5000;
const maxAttempts = 3;
const namePrefix = 'raft-chaos-';

/** Whether an agent of any run is running in the pod. */
export function hasAgent(pod: PodObject | undefined): boolean {
  const statuses = pod?.status.ephemeralContainerStatuses ?? [];
  return statuses.some(({ name, state }) => name.startsWith(namePrefix) && state.running);
}

/** An agent in an ephemeral container. Creating the object starts it. */
export class EphemeralAgent {
  /** Rejects if the agent cannot be started. Resolves once it responds, or has been closed. */
  readonly started: Promise<void>;
  /** Null before the agent responds, and once it is closed. */
  link: AgentLink | null = null;
  readonly #context: AgentContext;
  readonly #pod: PodObject['metadata'];
  /** The name of the container that the latest start attempt has added. */
  #containerName = '';
  #isClosed = false;

  constructor(context: AgentContext, pod: PodObject, role: AgentRole) {
    this.#context = context;
    this.#pod = pod.metadata;
    this.started = this.#start(role);
    this.started.catch(() => undefined);
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** The arguments with which kubectl runs a command in the agent's container. */
  execArgs(command: readonly string[], flags: readonly string[] = []): string[] {
    return ['exec', this.#pod.name, `--container=${this.#containerName}`, ...flags, '--', ...command];
  }

  /**
   * Makes the agent undo its faults and exit. An agent that is still starting does so as soon as it
   * runs.
   */
  async close(): Promise<void> {
    const { link } = this;
    this.#isClosed = true;
    this.link = null;
    await link?.close();
  }

  /**
   * Starts the agent, with retries. An attempt can fail, for example if the target container is
   * dead at that moment. The kubelet never retries an ephemeral container, so each attempt adds a
   * new container.
   */
  async #start(role: AgentRole): Promise<void> {
    for (let attempt = 1; !this.#isClosed; attempt++) {
      try {
        await this.#addContainer(role);
        this.link = await this.#connectWithRetries();
        if (this.#isClosed) {
          await this.close();
        }
        return;
      } catch (error) {
        const isPermanent = ['pod-security', 'no-image', 'stopped'].includes(errorCode(error) ?? '');
        if (!this.#isClosed && (isPermanent || attempt === maxAttempts)) {
          throw error;
        }
        // Wait before retrying. If the target container has exited, the kubelet reports that within
        // a second or two. This object's owner then calls `close`, which ends the retries.
        await this.#context.watch.until(() => this.#isClosed, 2000);
      }
    }
  }

  async #addContainer(role: AgentRole): Promise<void> {
    const { kubectl, watch, agentImage } = this.#context;
    const { name: pod, uid } = this.#pod;
    this.#containerName = `${namePrefix}${role.kind}-${randomBytes(3).toString('hex')}`;
    // With the UID, the patch fails if another pod has taken the name.
    const patch = {
      metadata: { uid },
      spec: { ephemeralContainers: [agentContainer(this.#containerName, agentImage, role)] },
    };
    await kubectl
      .run(['patch', `pod/${pod}`, '--subresource=ephemeralcontainers', `--patch=${JSON.stringify(patch)}`])
      .catch((error: Error) => Promise.reject(podSecurityError(error, kubectl) ?? error));

    if (!(await watch.until(() => this.#isContainerRunning(), startTimeoutMs))) {
      throw this.#startError('timed out');
    }
  }

  /** Returns false while the container is starting, and throws if it has failed to start. */
  #isContainerRunning(): boolean {
    const { watch, agentImage } = this.#context;
    if (watch.pods.get(this.#pod.name)?.metadata.uid !== this.#pod.uid) {
      throw this.#startError('the pod was deleted');
    }
    throwIfUnpullable(this.#state, agentImage);

    const { running, waiting, terminated } = this.#state;
    if (terminated !== undefined) {
      throw this.#startError(terminated.message ?? terminated.reason);
    }
    if (waiting?.reason?.endsWith('Error')) {
      throw this.#startError(waiting.message ?? waiting.reason);
    }
    return running !== undefined;
  }

  /** Attaching may fail for a moment after the container is reported as running. */
  async #connectWithRetries(): Promise<AgentLink> {
    for (let attempt = 1; ; attempt++) {
      const link = this.#connect();
      try {
        // The request is only a ping: any reply proves that the connection works.
        await link.request('load', {});
        return link;
      } catch (error) {
        await link.close();
        if (attempt === maxAttempts || this.#state.running === undefined) {
          throw error;
        }
        await sleep(500 * attempt);
      }
    }
  }

  #connect(): AgentLink {
    const { kubectl } = this.#context;
    const child = kubectl.spawn(['attach', this.#pod.name, `--container=${this.#containerName}`, '--stdin', '--quiet']);
    const heartbeats = setInterval(() => child.stdin.write('\n'), heartbeatIntervalMs);
    const exited = once(child, 'close')
      .catch(() => undefined)
      .then(() => clearInterval(heartbeats));
    const connection = connectAgent(this.#pod.name, {
      stream: child.stdin,
      replies: child.stdout,
      stderr: child.stderr,
    });

    return {
      request: connection.request,
      // The relay is a process in the agent's container that forwards client connections.
      relay: async () => {
        const relay = kubectl.spawn(this.execArgs(relayCommand, ['--stdin']));
        const duplex = duplexOf(relay.stdout, relay.stdin);
        void exited.then(() => duplex.destroy());
        return duplex.on('error', () => undefined).on('close', () => endCall(relay));
      },
      close: async () => {
        await connection.close();
        await Promise.race([exited, sleep(exitTimeoutMs, null, { ref: false })]);
        endCall(child);
      },
    };
  }

  get #state(): ContainerStatus['state'] {
    const statuses = this.#context.watch.pods.get(this.#pod.name)?.status.ephemeralContainerStatuses;
    return statuses?.find(({ name }) => name === this.#containerName)?.state ?? {};
  }

  #startError(reason = 'it exited'): ChaosError {
    return new ChaosError('not-started', `the agent of ${this.#pod.name} failed to start: ${reason}`, {
      remedy: `See \`kubectl describe\` and \`kubectl logs --container ${this.#containerName}\` of that pod.`,
    });
  }
}

function agentContainer(name: string, image: string, role: AgentRole): object {
  const capabilities =
    role.kind === 'network' ? ['NET_ADMIN', 'NET_RAW', 'DAC_OVERRIDE'] : ['SYS_PTRACE', 'KILL', 'DAC_OVERRIDE'];
  const common = {
    name,
    ...imageSettings(image),
    stdin: true,
    stdinOnce: true,
    env: [
      { name: 'RAFT_CHAOS_ATTACHED', value: 'yes' },
      { name: 'RAFT_CHAOS_IDLE_TIMEOUT_MS', value: String(idleTimeoutMs) },
    ],
    securityContext: { runAsUser: 0, runAsNonRoot: false, capabilities: { drop: ['ALL'], add: capabilities } },
  };

  if (role.kind === 'process') {
    return {
      ...common,
      targetContainerName: role.target,
      command: ['node', '/app/dist/cluster/agent/process-agent.js'],
    };
  }
  const volumeMounts = role.mounts.map((mount) => ({ name: mount.name, mountPath: mount.mountPath, readOnly: true }));
  return { ...common, volumeMounts };
}

function podSecurityError({ message }: Error, { context, namespace }: Kubectl): ChaosError | null {
  const level = /violates PodSecurity "(\w+)/.exec(message)?.[1];
  if (level === undefined) {
    return null;
  }
  const label = 'pod-security.kubernetes.io/enforce=privileged';
  const command = `kubectl --context ${context} label --overwrite namespace ${namespace} ${label}`;
  return new ChaosError(
    'pod-security',
    `the pod security level of ${namespace} is ${level}, which forbids the agents' NET_ADMIN and SYS_PTRACE`,
    { remedy: `Use a namespace for tests, and run \`${command}\`.` },
  );
}
