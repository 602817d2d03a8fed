// @module-tag slow

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { connect, createServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type Docker from 'dockerode';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { cleanDocker } from '../../../src/cluster/docker/cleanup/clean.ts';
import { DockerCluster } from '../../../src/cluster/docker/docker-cluster.ts';
import { connectEngine, labelNames } from '../../../src/cluster/docker/engine.ts';
import { raft } from '../../../src/node/raft.ts';
import { lockClean } from '../../support/clean-lock.ts';
import { needsDocker } from '../../support/needs.ts';
import { leftovers, log, newRunId, processesOf, until } from './support.ts';

const program = join(import.meta.dirname, '../../support/docker-controller.mjs');
/** It takes a few seconds on an idle machine. Each test reports how long it took. */
const cleanupTimeoutMs = 30_000;

interface Controller {
  readonly runId: string;
  readonly started: Promise<void>;
  readonly child: ChildProcess;
}

/** A controller in its own process group, like a command started by a shell. */
function startController(
  then: 'faults' | 'nothing' | 'stop' = 'faults',
  engine = process.env['DOCKER_HOST'],
): Controller {
  const runId = newRunId();
  const child = spawn(process.execPath, [program, runId, then], {
    stdio: ['ignore', 'pipe', 'inherit'],
    env: { ...process.env, DOCKER_HOST: engine },
    detached: true,
  });
  return { runId, child, started: new Promise((resolve) => child.stdout.once('data', () => resolve())) };
}

const sleep = (ms: number) => new Promise<void>((resolve) => setTimeout(resolve, ms));

describe.skipIf(!(await needsDocker()))('a controller that is killed', () => {
  let docker: Docker;
  const bystanderId = newRunId();
  const bystander = new DockerCluster({ runId: bystanderId, nodes: ['b1'], seed: 5 }, { system: raft, log });

  beforeAll(async () => {
    docker = (await connectEngine()).docker;
    // This also builds the images, so that the tests only start containers.
    await bystander.start();
  });
  afterAll(() => bystander.stop());

  /** Waits until nothing of a run is left, and checks that another run was not affected. */
  const expectGone = async (runId: string, what: string): Promise<void> => {
    const killedMs = Date.now();
    let left: string[] = [];
    await until(what, cleanupTimeoutMs, async () => {
      left = [...(await leftovers(docker, runId)), ...processesOf(runId).map(({ command }) => command)];
      return left.length === 0 ? true : null;
    }).catch(() => expect(left, what).toEqual([]));
    log(`${what}: nothing left after ${Date.now() - killedMs} ms`);
    expect(await leftovers(docker, bystanderId)).toHaveLength(3);
    expect(await bystander.observe('b1')).toMatchObject({ state: 'running', startCount: 1, connection: 'accepted' });
    const status = await until('a status', cleanupTimeoutMs, () => bystander.view.status('b1'));
    expect(status).toMatchObject({ node: 'b1', boot: 1 });
  };

  it('exits after its cluster was stopped', async () => {
    const { child } = startController('stop');
    expect(await once(child, 'exit')).toEqual([0, null]);
  });

  const firstContainer = ({ runId }: Controller) =>
    until('a container', 30_000, async () => ((await leftovers(docker, runId)).length > 1 ? true : null));
  const amidFaults = ({ started }: Controller) => started.then(() => sleep(Math.random() * 2_000));
  const moments: [string, (controller: Controller) => Promise<unknown>][] = [
    ['at some moment of its start', () => sleep(200 + Math.random() * 2_000)],
    ['amid faults', amidFaults],
    ['when its first container is there', firstContainer],
    ['as soon as its cluster is up', ({ started }) => started],
  ];

  it.concurrent.each(moments)('leaks nothing: %s', async (moment, reached) => {
    const controller = startController();
    const ended = new Promise((resolve) => controller.child.once('exit', resolve));
    await reached(controller);
    controller.child.kill('SIGKILL');
    await ended;
    await expectGone(controller.runId, `killed ${moment}`);
  });

  it.concurrent.each(['SIGTERM', 'SIGHUP', 'SIGINT', 'SIGKILL'] as const)(
    'leaks nothing after %s to its whole process group',
    async (signal) => {
      const { child, runId, started } = startController();
      await started;
      process.kill(-child.pid!, signal);
      await expectGone(runId, `group killed by ${signal}`);
    },
  );

  it.concurrent('leaks nothing if the watchdog receives signals', async () => {
    const { child, runId, started } = startController();
    await started;
    const [watchdog] = processesOf(runId).filter(({ command }) => command.includes('watchdog'));
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
      process.kill(watchdog?.pid as number, signal);
    }
    child.kill('SIGKILL');
    await expectGone(runId, 'watchdog signalled');
  });

  it.concurrent.each([
    ['when its first container is there', firstContainer],
    ['amid faults', amidFaults],
  ] as const)('leaks nothing if the engine is unresponsive at that moment: %s', async (moment, reached) => {
    const socket = join(tmpdir(), `${newRunId()}.sock`);
    const engine = await engineBehind(socket);
    try {
      const controller = startController('faults', `unix://${socket}`);
      await reached(controller);
      engine.hold(3_000);
      // Gives the engine time to receive requests that it will execute after their sender has died.
      await sleep(200);
      controller.child.kill('SIGKILL');
      await expectGone(controller.runId, `killed ${moment} while the engine did not answer for 3 s`);
    } finally {
      engine.close();
      rmSync(socket, { force: true });
    }
  });

  it('leaves the rest to `clean` if the watchdog was killed too', async () => {
    const idle = startController('nothing');
    const busy = startController('faults');
    await Promise.all([idle.started, busy.started]);
    await lockClean();
    const containersOf = ({ runId }: Controller) =>
      docker.listContainers({ filters: { label: [`${labelNames.run}=${runId}`] } });
    const Image = (await containersOf(idle))[0]?.Image ?? '';
    const nonMember = await docker.createContainer({ Image, Labels: { 'raft-chaos.stranger': 'yes' } });
    try {
      for (const { runId, child } of [idle, busy]) {
        const ended = new Promise((resolve) => child.once('exit', resolve));
        // All are stopped first, or the watchdog could begin to clean up between two kills.
        const processes = processesOf(runId);
        for (const signal of ['SIGSTOP', 'SIGKILL']) {
          for (const { pid } of processes) {
            process.kill(pid, signal);
          }
        }
        await ended;
      }
      // A frozen process outlives its namespace. All others exit with their agent.
      await until('the pods are dead', cleanupTimeoutMs, async () =>
        (await containersOf(idle)).length === 0 ? true : null,
      );
      const { removed, kept } = await cleanDocker();
      for (const { runId } of [idle, busy]) {
        const ofRun = removed.filter(({ run }) => run === runId);
        expect(ofRun.length).toBeGreaterThanOrEqual(4);
        expect(ofRun.filter(({ kind }) => kind === 'network')).toHaveLength(1);
        await expectGone(runId, 'cleaned');
      }
      expect(kept.map(({ run }) => run)).toContain(bystanderId);
      expect((await nonMember.inspect()).Config.Labels).toMatchObject({ 'raft-chaos.stranger': 'yes' });
    } finally {
      await nonMember.remove({ force: true });
    }
  });
});

/** A proxy for the real engine. While it is on hold, it does not pass on any requests. */
async function engineBehind(path: string): Promise<{ hold(forMs: number): void; close(): void }> {
  const real = (process.env['DOCKER_HOST'] ?? '').replace(/^unix:\/\//, '');
  let heldUntilMs = 0;
  const server: Server = createServer({ allowHalfOpen: true }, (client) => {
    const engine = connect({ path: real, allowHalfOpen: true });
    let before = Promise.resolve();
    const later = (pass: () => void) => {
      before = before.then(() => sleep(Math.max(0, heldUntilMs - Date.now()))).then(pass);
    };
    client.on('data', (piece) => later(() => void engine.write(piece)));
    client.on('end', () => later(() => void engine.end()));
    engine.pipe(client);
    client.on('error', () => later(() => void engine.destroy()));
    client.on('close', () => later(() => void engine.destroy()));
    engine.on('error', () => client.destroy()).on('close', () => client.destroy());
  });
  await new Promise<void>((resolve) => server.listen(path, resolve));
  return {
    hold: (forMs) => {
      heldUntilMs = Date.now() + forMs;
    },
    close: () => server.close(),
  };
}
