import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { readOrEmpty } from '../../src/cluster/agent/processes.ts';
import { clusterImages } from '../../src/cluster/kubernetes/images.ts';
import { Kubectl } from '../../src/cluster/kubernetes/kubectl.ts';
import type { PodObject } from '../../src/cluster/kubernetes/pod-object.ts';
import type { RoleName } from '../../src/cluster/kubernetes/rights.ts';
import { raft } from '../../src/node/raft.ts';
import { log } from '../cluster/docker/support.ts';

/**
 * A namespace in the cluster of cluster.sh, with a service account that has only the rights that a
 * test gives it.
 */
export class TestNamespace {
  readonly name = `test-${randomBytes(3).toString('hex')}`;
  readonly target = `test/${this.name}`;
  readonly admin = new Kubectl(this.target);
  readonly folder = mkdtempSync(join(tmpdir(), 'raft-chaos-test-'));
  /** The variables with which a command acts as the service account. */
  readonly environment = { KUBECONFIG: join(this.folder, 'kubeconfig'), ETCD_NAMESPACE: this.name };

  async create(...roles: RoleName[]): Promise<void> {
    const { admin, name } = this;
    await admin.run(['create', 'namespace', name]);
    await admin.run(['create', '--filename=examples/kubernetes/role.yaml']);
    await admin.run(['create', 'serviceaccount', 'tester']);
    for (const role of roles) {
      await admin.run(['create', 'rolebinding', role, `--role=${role}`, `--serviceaccount=${name}:tester`]);
    }
    const token = (await admin.run(['create', 'token', 'tester', '--duration=6h'])).trim();
    const config = await admin.json<{ users: object[] }>(['config', 'view', '--flatten', '--minify']);
    const users = config.users.map((user) => ({ ...user, user: { token } }));
    writeFileSync(this.environment.KUBECONFIG, JSON.stringify({ ...config, users }));
  }

  /** Deploys examples/kubernetes/etcd.yaml with Debian's etcd. */
  async deployEtcd(edit = (manifest: string) => manifest): Promise<void> {
    const system = { ...raft, name: 'etcd', image: { packages: ['etcd-server'] }, upgradeTo: () => undefined };
    const { node } = await clusterImages({ system, environment: process.env, log });
    const manifest = readFileSync('examples/kubernetes/etcd.yaml', 'utf8').replace('image: etcd', `image: ${node}`);
    await this.admin.run(['create', '--filename=-'], { input: edit(manifest) });
    await this.awaitEtcd();
  }

  /** The new pods keep their volumes. */
  async replaceEtcdPods(): Promise<void> {
    await this.admin.run(['delete', 'pods', '--all', '--grace-period=1']);
    await this.admin.run(['wait', '--for=create', '--timeout=1m', 'pod/etcd-0', 'pod/etcd-1', 'pod/etcd-2']);
    await this.admin.run(['wait', '--for=condition=Ready', '--timeout=1m', 'pods', '--all']);
  }

  async awaitEtcd(): Promise<void> {
    const args = ['wait', 'statefulset/etcd', '--for=jsonpath={.status.readyReplicas}=3', '--timeout=6m'];
    await this.admin.run(args, { timeoutMs: 400_000 });
  }

  async pods(): Promise<readonly PodObject[]> {
    return (await this.admin.json<{ items: PodObject[] }>(['get', 'pods'])).items;
  }

  /** The objects that a run with built-in nodes creates. */
  objects(): Promise<string> {
    return this.admin.run(['get', 'statefulsets,services,persistentvolumeclaims,pods', '--output=name']);
  }

  /**
   * Lists agents, stopped processes and firewall rules. It asks this machine's kernel, not the
   * harness or the kubelet.
   */
  async traces(): Promise<readonly string[]> {
    return (await this.pods()).flatMap(({ metadata: { name, uid } }) => {
      const pids = pidsIn(uid);
      const has = (file: string, pattern: RegExp) =>
        pids.some((pid) => pattern.test(readOrEmpty(`/proc/${pid}/${file}`)));
      return [
        has('cmdline', /\/app\/(dist\/cluster|\S+\.pl)/) && `agent in ${name}`,
        has('status', /^State:\s+[tT]/m) && `paused process in ${name}`,
        /raft_chaos/i.test(rulesOf(pids[0])) && `firewall rules in ${name}`,
        /elements = /.test(rulesOf(pids[0])) && `cut link in ${name}`,
        /queue/i.test(rulesOf(pids[0])) && `slow link in ${name}`,
      ].filter((trace) => trace !== false);
    });
  }

  async remove(): Promise<void> {
    await this.admin.run(['delete', 'namespace', this.name, '--wait=false', '--ignore-not-found']);
    rmSync(this.folder, { recursive: true });
  }
}

/** The processes of a pod or container, whose ID is part of their cgroup's name. */
function pidsIn(id: string): readonly number[] {
  return readdirSync('/proc')
    .map(Number)
    .filter((pid) => pid > 0 && readOrEmpty(`/proc/${pid}/cgroup`).includes(id));
}

function rulesOf(pid: number | undefined): string {
  try {
    return execFileSync('nsenter', [`--target=${pid}`, '--net', 'nft', 'list', 'ruleset'], {
      encoding: 'utf8',
      stdio: 'pipe',
    });
  } catch (error) {
    if (readOrEmpty(`/proc/${pid}/cmdline`) !== '') {
      throw error;
    }
    return '';
  }
}

/** Signals a pod's first container from outside Kubernetes. */
export function signalContainer(pod: PodObject | undefined, signal: NodeJS.Signals): void {
  const id = pod?.status.containerStatuses?.[0]?.containerID?.replace(/.*\//, '');
  if (id === undefined) {
    throw new Error('the pod has no container');
  }
  for (const pid of pidsIn(id)) {
    process.kill(pid, signal);
  }
}
