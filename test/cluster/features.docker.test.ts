// @module-tag integration

import { readdirSync, readFileSync } from 'node:fs';
import type Docker from 'dockerode';
import { GenericContainer } from 'testcontainers';
import { assert, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { attachAgent } from '../../src/cluster/docker/attach-agent.ts';
import { connectEngine } from '../../src/cluster/docker/engine.ts';
import { type PodImages, podImages } from '../../src/cluster/docker/images/images.ts';
import { features, missingFeatureOf } from '../../src/cluster/features.ts';
import { defineSystem, runChaos } from '../../src/index.ts';
import { raft } from '../../src/node/raft.ts';
import { withDirectory } from '../cli/command-line.ts';
import { needsDocker } from '../support/needs.ts';
import { expectValidUnlessStalled } from '../support/real-time.ts';
import { log } from './docker/support.ts';

function forbidding(syscall: string): string {
  const profile = { defaultAction: 'SCMP_ACT_ALLOW', syscalls: [{ names: [syscall], action: 'SCMP_ACT_ERRNO' }] };
  return `seccomp=${JSON.stringify(profile)}`;
}

describe.skipIf(!(await needsDocker()))('a missing feature', () => {
  let images: PodImages;
  beforeAll(async () => {
    images = await podImages((await connectEngine()).docker, { system: raft, environment: process.env, log });
  });

  // The first check installs a listener, which the agent then inherits.
  const underListener = `perl -Ilib -MAgent::Seccomp -e 'Agent::Seccomp::check_kernel(); system @ARGV'`;

  it.each<{ feature: string; reason: string; prefix?: string; host?: Docker.HostConfig }>([
    { feature: 'launcher', reason: 'already have a seccomp listener', prefix: underListener },
    { feature: 'clocks', reason: 'ptrace', host: { SecurityOpt: [forbidding('ptrace')] } },
    { feature: 'packet-filter', reason: 'not permitted', host: { CapAdd: ['SYS_PTRACE'] } },
    { feature: 'packet-queue', reason: 'iptables', prefix: 'rm /usr/lib/*/xtables/libxt_NFQUEUE.so;' },
    { feature: 'raw-sockets', reason: 'raw socket', host: { CapDrop: ['NET_RAW'] } },
  ])('is found by the agent: $feature', async ({ feature, reason, prefix = '', host }) => {
    const { docker } = await connectEngine();
    const agent = await docker.createContainer({
      Image: images.agent.reference,
      Entrypoint: ['sh', '-c', `${prefix} node dist/cluster/agent/main.js; exit`],
      OpenStdin: true,
      StdinOnce: true,
      HostConfig: { AutoRemove: true, NetworkMode: 'none', CapAdd: ['NET_ADMIN', 'SYS_PTRACE'], ...host },
    });
    const link = await attachAgent(docker, agent.id, 'n1');
    onTestFinished(link.close);
    await agent.start();

    await link.request('state', {});
    const tryAll = async () => {
      await link.request('disk', { impairments: [] });
      await link.request('checkClocks', {});
      await link.request('checkLinks', { features });
    };
    expect(await tryAll().catch(missingFeatureOf)).toEqual({ feature, reason: expect.stringContaining(reason) });
  });

  const server = `require('http').createServer((_, response) => response.end(JSON.stringify(require('crypto').randomUUID()))).listen(8080)`;
  const system = defineSystem({
    name: 'confined',
    image: { container: () => new GenericContainer(images.base.reference).withSecurityOpt(forbidding('seccomp')) },
    command: () => ['node', '-e', server],
    port: 8080,
    nodes: 1,
    survives: ['pause', 'power', 'clock'],
    clients: { 'unique-ids': (node) => ({ generate: () => node.get<string>('/') }) },
  });
  const options = { system, backend: 'docker', timeLimit: '4s', finalRestart: 'none' } as const;

  it('leaves default faults not tested', () =>
    withDirectory(async (runsDir) => {
      const { details } = await runChaos({ ...options, runsDir });
      assert('checkers' in details, JSON.stringify(details));
      expectValidUnlessStalled(details);
      expect(details).toMatchObject({
        unavailableFaults: [{ faults: ['power', 'clock'], reason: expect.stringContaining('seccomp profile') }],
        digest: { notTested: expect.arrayContaining(['power', 'clock']) },
      });
      expect(readFileSync(details.report, 'utf8')).toMatch(/Not tested<\/h3>.*power and clock.*seccomp profile/);
      expect(readdirSync(`${runsDir}/confined-unique-ids`)).toHaveLength(1);
    }));

  it('stops a run that names the fault', async () => {
    const run = withDirectory((runsDir) => runChaos({ ...options, nemesis: 'pause,power', runsDir }));
    await expect(run).rejects.toMatchObject({ code: 'cannot-launch' });
  });
});
