import { writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { run, start } from '../cli/command-line.ts';
import { signalContainer, TestNamespace } from './namespace.ts';

let namespace: TestNamespace;
beforeEach(() => {
  namespace = new TestNamespace();
});
afterEach(() => namespace.remove());

const example = 'examples/kubernetes/etcd.ts';
const doctor = (environment = {}) =>
  run(['doctor', '--kubernetes', namespace.target], { ...namespace.environment, ...environment });
const startRun = (args: string, system = example) =>
  start(
    [
      'run',
      '--kubernetes',
      namespace.target,
      '--system',
      system,
      '--runs-dir',
      namespace.folder,
      '--final-restart=none',
      ...args.split(' '),
    ],
    namespace.environment,
  );

function systemWith(pods: readonly string[]): string {
  const path = join(namespace.folder, 'system.ts');
  const image = JSON.stringify({ kubernetes: namespace.name, pods, disposable: true });
  writeFileSync(path, `import etcd from '${resolve(example)}';\nexport default { ...etcd, image: ${image} };`);
  return path;
}

describe('doctor', () => {
  it('lists the missing rights', async () => {
    await namespace.create('raft-chaos-nodes');
    const { status, stdout } = await doctor();
    expect(stdout).toMatch(/you may not list pods.*patch pods\/ephemeralcontainers, create pods\/attach/);
    expect(stdout).not.toContain('statefulsets');
    expect(status).toBe(255);
  });

  it('passes with the roles, names a missing image and a pod security level, and leaves nothing', async () => {
    await namespace.create('raft-chaos-faults', 'raft-chaos-nodes', 'raft-chaos-jobs');
    expect(await doctor()).toMatchObject({ status: 0, stdout: expect.not.stringContaining('missing') });
    const image = `${process.env['RAFT_CHAOS_REGISTRY']}/absent:1`;
    expect((await doctor({ RAFT_CHAOS_AGENT_IMAGE: image })).stdout).toContain(
      `the cluster cannot get the image ${image}`,
    );
    await namespace.admin.run(['label', 'namespace', namespace.name, 'pod-security.kubernetes.io/enforce=restricted']);
    expect((await doctor()).stdout).toContain(`the pod security level of ${namespace.name} is restricted`);
    await expect.poll(() => namespace.objects()).toBe('');
  });
});

describe('existing pods', () => {
  beforeEach(() => namespace.create('raft-chaos-faults', 'raft-chaos-delete-pod'));
  const touched = async () =>
    (await namespace.pods()).filter(({ spec }) => 'ephemeralContainers' in spec).map(({ metadata }) => metadata.name);

  it('are touched only if they are named, and all can be tested', async () => {
    await namespace.deployEtcd();
    const typo = await startRun('--nemesis pause', systemWith(['etcd-0', 'etdc-1'])).finished;
    expect(typo).toMatchObject({ status: 254, stderr: expect.stringContaining('has no pod etdc-1') });
    expect(await touched()).toEqual([]);
    const system = systemWith(['etcd-0', 'etcd-1']);
    expect(
      await run(['doctor', '--kubernetes', namespace.target, '--system', system], namespace.environment),
    ).toMatchObject({ status: 0 });
    expect(await touched()).toEqual(['etcd-0', 'etcd-1']);
  });

  it('are refused if faults would hit other processes', async () => {
    await namespace.deployEtcd((manifest) =>
      manifest.replace('terminationGracePeriodSeconds: 5', 'shareProcessNamespace: true'),
    );
    expect(await startRun('--nemesis pause').finished).toMatchObject({
      status: 254,
      stderr: expect.stringContaining('shareProcessNamespace'),
    });
    expect(await touched()).toEqual([]);
  });

  it('are blamed for a crash, but not for a deletion by someone else', async () => {
    await namespace.deployEtcd();
    const deleted = startRun('--nemesis none --time-limit 15');
    await deleted.waitForStderr('running');
    await namespace.admin.run(['delete', 'pod', 'etcd-1']);
    expect(await deleted.finished).toMatchObject({
      status: 2,
      stdout: expect.stringContaining('etcd-1 was killed externally'),
    });
    const crashed = startRun('--nemesis none --time-limit 10');
    await crashed.waitForStderr('running');
    signalContainer((await namespace.pods())[0], 'SIGABRT');
    expect(await crashed.finished).toMatchObject({
      status: 1,
      stdout: expect.stringMatching(/etcd-0 crashed with exit code 2/),
    });
  });

  it('are not blamed if a liveness probe fails in a pause, and not valid if they exit without a fault', async () => {
    const probe =
      'livenessProbe: { httpGet: { path: /version, port: 2379 }, initialDelaySeconds: 15, periodSeconds: 2 }';
    await namespace.deployEtcd((manifest) => manifest.replace(/readinessProbe.*/, probe));
    const result = await startRun('--nemesis pause:nodes=etcd-0:at=5:for=30 --time-limit 40').finished;
    expect(result).toMatchObject({ status: 0, stdout: expect.stringContaining('after a failed probe') });
    const faultless = startRun('--nemesis none --time-limit 10');
    await faultless.waitForStderr('running');
    signalContainer((await namespace.pods())[1], 'SIGTERM');
    expect(await faultless.finished).toMatchObject({
      status: 2,
      stdout: expect.stringContaining('although there was no fault'),
    });
  });

  it('lose their data to delete-pod, but not to kill, if they have no persistent volume', async () => {
    await namespace.deployEtcd(
      (manifest) =>
        `${manifest.replace(/ {2}volumeClaimTemplates:\n.*\n.*\n/, '')}      volumes: [{ name: data, emptyDir: {} }]\n`,
    );
    const test = (nemesis: string) =>
      startRun(`--workload append --nemesis ${nemesis}:target=all:at=5:for=1 --time-limit 25`).finished;
    expect(await test('kill')).toMatchObject({ status: 0 });
    expect(await test('delete-pod')).toMatchObject({ status: 1 });
  });
});
