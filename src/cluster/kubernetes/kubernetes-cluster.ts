// The Kubernetes backend. One `PodWatch` mirrors the pods of the namespace. For each node, a
// `PodTracker` detects from the pod's status when the node starts and exits, and keeps an agent
// running in the pod. A `ContainerProcess` pauses or kills the node, or deletes its pod. All access
// goes through `kubectl`.

import { present } from '../../base/assert.ts';
import { ChaosError, didYouMean, UsageError } from '../../base/errors.ts';
import type { NodeDescriptor } from '../../system/cluster-info.ts';
import { programOf } from '../../system/dependencies.ts';
import { isKubernetesPods, type KubernetesPods } from '../../system/image.ts';
import { settleAll } from '../agent/promises.ts';
import { type Cluster, type ClusterMetadata, type ClusterOptions, type PodFaults, targetNodes } from '../cluster.ts';
import { ContainerCluster, type ContainerOptions, type NameOfAddress } from '../containers/container-cluster.ts';
import { noAddress, type Pod } from '../containers/pod.ts';
import type { ExitHandling } from '../containers/pod-set.ts';
import { ContainerProcess } from './container-process.ts';
import { hasAgent, idleTimeoutMs } from './ephemeral-agent.ts';
import { type ClusterImages, clusterImages, throwIfUnpullable } from './images.ts';
import { Kubectl } from './kubectl.ts';
import { describePending, isTerminating, keepsName, type PodObject, targetContainer } from './pod-object.ts';
import { PodTracker } from './pod-tracker.ts';
import { PodWatch } from './pod-watch.ts';
import { type RoleName, requireRights } from './rights.ts';
import { createStatefulSet, podOfNode, removeStatefulSet } from './stateful-set.ts';

export interface KubernetesOptions extends ContainerOptions {
  /** The kubectl context and the namespace, as `CONTEXT/NAMESPACE`. */
  readonly target: string;
  /**
   * The nemesis that deletes pods, if the run has one. That needs more permissions, and a
   * Kubernetes controller that recreates the pods.
   */
  readonly podNemesis?: string | undefined;
}

interface KubernetesPod extends Pod {
  readonly process: ContainerProcess;
}

/**
 * How long a pod may take to start, including scheduling, provisioning a volume and pulling the
 * image.
 */
const podTimeoutMs = 180_000;
/** A wait for a pod is logged once it has taken this long. */
const slowPodMs = 10_000;
/**
 * How long to wait for the agents of an earlier, dead run to exit: their idle timeout, plus time
 * for the kubelet to report the exit.
 */
const abandonedAgentTimeoutMs = idleTimeoutMs + 10_000;

/**
 * A cluster of Kubernetes pods: those that the system names, or else a new StatefulSet of built-in
 * nodes.
 */
export class KubernetesCluster extends ContainerCluster<KubernetesPod> {
  readonly pauseMethods = ['signal'] as const;
  readonly restartsNodes = true;
  // The null fields are kinds of faults that this backend cannot inject.
  readonly power = null;
  readonly disks = null;
  readonly breakpoints = null;
  readonly clocks = null;
  readonly detach = null;
  readonly maintenance = null;
  readonly skippedFaults = [];
  readonly pods: PodFaults | null;
  readonly #target: string;
  readonly #podNemesis: string | undefined;
  readonly #kubectl: Kubectl;
  readonly #watch: PodWatch;
  /** The user's pods that are tested, or null if the harness deploys its own. */
  readonly #existing: KubernetesPods | null;
  /** The machine that each node was last seen on. */
  readonly #machines = new Map<string, string>();
  /** All IP addresses that the nodes have had during the run. */
  readonly #usedAddresses = new Set<string | undefined>();

  constructor(options: ClusterOptions, kubernetesOptions: KubernetesOptions) {
    super(options, kubernetesOptions);
    const { target, system, podNemesis } = kubernetesOptions;
    this.#target = target;
    this.#kubectl = new Kubectl(target);
    this.#watch = new PodWatch(this.#kubectl);
    this.#existing = isKubernetesPods(system.image) ? system.image : null;
    const faults: PodFaults = {
      delete: async (node) => this.getPod(node).process.delete(),
      describe: (node) => describePod(this.#objectOf(node)),
    };
    this.pods = podNemesis === undefined ? null : faults;
    this.#podNemesis = podNemesis;
  }

  get hosts(): Cluster['hosts'] {
    return [...Map.groupBy(this.nodes, (node) => this.#machines.get(node)).values()];
  }

  async unreachableNodes(): Promise<readonly string[]> {
    const results = await Promise.all(this.nodes.map((node) => this.requireAddresses().isReachable(node)));
    return this.nodes.filter((_, index) => !results[index]);
  }

  async upgrade(node: string): Promise<string> {
    throw new ChaosError('not-supported', `cannot upgrade ${node}: it runs on Kubernetes`);
  }

  #requireRights(): Promise<void> {
    const roles: RoleName[] = ['raft-chaos-faults'];
    if (this.#existing === null) {
      roles.push('raft-chaos-nodes');
    } else if (this.pods !== null) {
      roles.push('raft-chaos-delete-pod');
    }
    return requireRights(this.#kubectl, roles, this.#existing?.pods);
  }

  protected async startPods(): Promise<ClusterMetadata> {
    await this.#requireRights();
    await this.#watch.start();
    if (this.#existing !== null) {
      for (const node of this.nodes) {
        this.#checkExisting(node);
      }
    }

    const images = await clusterImages(this.options);
    if (images.node !== null) {
      await this.#deploy(images.node);
    }

    // Check all pods before adding an agent to any, so that none is modified unless all can be
    // tested.
    await Promise.all(this.nodes.map((node) => this.#awaitPod(node)));
    const pods = await settleAll(this.nodes.map((node) => this.#attach(node, images)));
    if (this.#existing !== null) {
      this.updatePlan(pods.map(descriptorOf));
    }
    return { kubernetes: this.#target, machines: Object.fromEntries(this.#machines), images };
  }

  protected async removePods(): Promise<void> {
    await removeStatefulSet(this.#kubectl, this.plan.id);
  }

  protected override async release(): Promise<void> {
    await super.release();
    this.#watch.close();
  }

  protected async exitHandling(): Promise<ExitHandling> {
    return 'crash';
  }

  /**
   * Returns a function that names a host outside the tested cluster, by its pod if it has one. That
   * function returns null for an address that one of the nodes has had.
   */
  protected async addressNames(): Promise<NameOfAddress> {
    const pods = [...this.#watch.pods.values()];
    return (address) => {
      if (this.#usedAddresses.has(address)) {
        return null;
      }
      return pods.find(({ status }) => status.podIP === address)?.metadata.name ?? address;
    };
  }

  #checkExisting(name: string): void {
    const pod = this.#objectOf(name);
    if (pod === undefined) {
      const suggestion = didYouMean(name, [...this.#watch.pods.keys()]);
      throw new UsageError('bad-system', `${this.#target} has no pod ${name}`, {
        remedy: `${suggestion}Deploy the system, or correct \`pods\` in its module.`,
      });
    }
    // This throws if faults cannot be confined to the container.
    targetContainer(pod, this.#existing?.containerName);

    const nemesis = this.#podNemesis;
    if (nemesis === undefined || !targetNodes(this, nemesis).includes(name) || keepsName(pod)) {
      return;
    }
    throw new UsageError('bad-nemesis', `nemesis ${nemesis}: nothing would create a pod named ${name} again`, {
      remedy: 'Run it in a StatefulSet, or omit the nemesis.',
    });
  }

  async #deploy(image: string): Promise<void> {
    const plan = this.updatePlan(this.nodes.map((name) => ({ name, host: podOfNode(this.plan.id, name).host })));
    // Start the process that removes the StatefulSet if the harness dies.
    await this.armWatchdog({ kind: 'kubernetes', target: this.#target });
    await this.podSet.create(() => createStatefulSet(this.#kubectl, this.system, plan, image));
  }

  /** Waits until the node's container has started, and the agents of an earlier run have exited. */
  async #awaitPod(node: string): Promise<void> {
    const name = this.#podName(node);
    const hasStarted = () => this.#hasContainerStarted(node);
    const describe = () => `the pod ${name} is not running: ${describePending(this.#objectOf(node))}`;
    if (!(await this.#watch.until(hasStarted, slowPodMs))) {
      this.options.log(`${describe()} (waiting ${podTimeoutMs / 1000} s)`);
    }
    if (!(await this.#watch.until(hasStarted, podTimeoutMs))) {
      throw new ChaosError('not-started', describe(), { remedy: 'See `kubectl get events` in its namespace.' });
    }

    if (await this.#watch.until(() => !hasAgent(this.#objectOf(node)), abandonedAgentTimeoutMs)) {
      return;
    }
    throw new ChaosError('not-started', `another run is testing the pod ${name}`, {
      remedy: 'Wait until it has ended.',
    });
  }

  /**
   * Whether the node's container has started. A user's container must also be running now, whereas
   * a container that the harness deployed may have exited since.
   */
  #hasContainerStarted(node: string): boolean {
    const pod = this.#objectOf(node);
    if (pod === undefined || isTerminating(pod)) {
      return false;
    }
    const container = targetContainer(pod, this.#existing?.containerName);
    const status = pod.status.containerStatuses?.find((candidate) => candidate.name === container.name);
    if (this.#existing !== null) {
      return status?.state.running !== undefined;
    }
    throwIfUnpullable(status?.state ?? {}, container.image);
    return status?.containerID !== undefined;
  }

  async #attach(node: string, images: ClusterImages): Promise<KubernetesPod> {
    this.podSet.throwIfStopped();
    const name = this.#podName(node);
    const tracker = new PodTracker({
      kubectl: this.#kubectl,
      watch: this.#watch,
      agentImage: images.agent,
      node,
      name,
      container: targetContainer(
        present(this.#objectOf(node), `the pod ${name} must exist`),
        this.#existing?.containerName,
      ),
      isOwned: this.#existing === null,
      onStart: () => this.podSet.supervisor.recordStart(node, performance.now()),
      onExit: (exit) => this.podSet.handleExit(exit),
      onNetworkChange: () => this.#handleNetworkChange(node),
    });
    this.podSet.links.set(node, tracker);

    const { port, keepFiles } = programOf(this.system, node);
    // The pattern /^$/ is how a system asks to keep no files.
    const wantsFiles = keepFiles !== undefined && keepFiles.source !== '^$';
    if (wantsFiles && tracker.dataMounts.length === 0) {
      this.options.log(
        `keepFiles matches nothing in ${name}: files are kept only from volumes that are mounted at or below /data without a subPath`,
      );
    }

    const process = new ContainerProcess(tracker, port, this.options.log);
    await process.prepare();
    const pod: KubernetesPod = {
      node,
      networks: ['pods'],
      get address() {
        return tracker.address;
      },
      get addresses() {
        return tracker.address === noAddress ? {} : { pods: tracker.address };
      },
      link: tracker,
      state: await tracker.request('state', {}),
      lifecycle: tracker.lifecycle,
      process,
    };
    this.podSet.add(pod);
    return pod;
  }

  #handleNetworkChange(node: string): void {
    const { spec, status } = this.#objectOf(node) ?? {};
    if (spec?.nodeName !== undefined) {
      this.#machines.set(node, spec.nodeName);
    }
    this.#usedAddresses.add(status?.podIP);
    // Ignore a failure. If an agent is lost, the next request to inject or heal a fault reports it.
    this.reapplyLinkFaults().catch(() => undefined);
  }

  #podName(node: string): string {
    return this.#existing === null ? podOfNode(this.plan.id, node).pod : node;
  }

  /** Returns the latest Kubernetes API object of a node's pod. */
  #objectOf(node: string): PodObject | undefined {
    return this.#watch.pods.get(this.#podName(node));
  }
}

function descriptorOf(pod: Pod): NodeDescriptor {
  return {
    name: pod.node,
    get host() {
      return pod.address;
    },
  };
}

function describePod(pod: PodObject | undefined): string {
  if (pod === undefined) {
    return 'no pod';
  }
  const { metadata, spec, status } = pod;
  const placement = status.podIP === undefined ? 'pending' : `at ${status.podIP} on ${spec.nodeName}`;
  return `pod ${metadata.uid.slice(0, 8)} ${placement}`;
}
