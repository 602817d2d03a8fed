import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { PassThrough } from 'node:stream';
import type Docker from 'dockerode';
import { describe, expect, it } from 'vitest';
import { cleanDocker } from '../../src/cluster/docker/cleanup/clean.ts';
import { removeFromEngines } from '../../src/cluster/docker/cleanup/removal.ts';
import { connectEngines, type Engine } from '../../src/cluster/docker/engine.ts';
import { type NodeExit, watchNodes } from '../../src/cluster/docker/node-watch.ts';

/** A fake engine that only supports these calls. */
const dockerOf = (calls: object) => calls as Docker;
const engineOf = (address: string, calls: object): Engine => {
  return { docker: dockerOf(calls), address, version: '', apiVersion: '', kernel: '', cgroup: {} };
};

/** A fake engine that selects the response by the last part of the path. By default it returns an empty list. */
async function withEngine(answers: object, use: (address: string) => Promise<void>): Promise<void> {
  const known = new Map(Object.entries({ version: { Os: 'linux' }, ...answers }));
  const server = createServer(({ url = '' }, response) => {
    const [path = ''] = url.split('?');
    response.setHeader('content-type', 'application/json').setHeader('connection', 'close');
    response.end(JSON.stringify(known.get(path.replace(/.*\//, '')) ?? []));
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  try {
    await use(`tcp://127.0.0.1:${(server.address() as AddressInfo).port}`);
  } finally {
    server.close();
  }
}

describe('removing a cluster', () => {
  it('does not wait for an unreachable engine', async () => {
    const removed: string[] = [];
    const healthy = engineOf('a', {
      listContainers: async () => (removed.length === 0 ? [{ Id: 'c1', Names: ['/c1'], Labels: {} }] : []),
      listNetworks: async () => [],
      getContainer: (id: string) => ({ remove: async () => void removed.push(id) }),
    });
    const silent = engineOf('b', { listContainers: () => new Promise(() => undefined) });
    void removeFromEngines([healthy, silent], 'cluster').catch(() => undefined);
    await expect.poll(() => removed).toEqual(['c1']);
  });

  it('names the engine that failed, and still removes the rest', async () => {
    const removed: string[] = [];
    const healthy = engineOf('a', {
      listContainers: async () => [],
      listNetworks: async () => (removed.length === 0 ? [{ Id: 'net', Name: 'net' }] : []),
      getNetwork: (id: string) => ({ remove: async () => void removed.push(id) }),
    });
    const refusing = engineOf('b', { listContainers: () => Promise.reject(new Error('connection reset')) });
    await expect(removeFromEngines([healthy, refusing], 'cluster')).rejects.toMatchObject({
      code: 'not-removed',
      message: 'the Docker engine at b: connection reset',
    });
    expect(removed).toEqual(['net']);
  });
});

describe('cleaning', () => {
  it('cleans the engines that respond, and names the others', async () => {
    await withEngine({}, async (address) => {
      const { removed, engineErrors: silent } = await cleanDocker({
        engines: ['unix:///nowhere/docker.sock', address],
      });
      expect(removed).toEqual([]);
      expect(silent).toEqual([
        expect.stringContaining('cannot connect to the Docker engine at unix:///nowhere/docker.sock'),
      ]);
    });
  });

  it('fails if no engine responds', async () => {
    const engines = ['unix:///nowhere/docker.sock', 'unix:///nowhere/else.sock'];
    await expect(cleanDocker({ engines })).rejects.toMatchObject({ code: 'no-engine' });
  });
});

describe('several engines', () => {
  const manager = { ID: 'a', Name: 'a', Swarm: { NodeID: 'node-a', ControlAvailable: true } };
  const worker = { ID: 'b', Name: 'b', Swarm: { NodeID: 'node-b', ControlAvailable: false } };
  const nodes = [{ ID: 'node-a' }, { ID: 'node-b' }];

  it.each([
    ['are accepted if they form a swarm', manager, worker, null],
    ['are rejected if they are the same', manager, manager, /^tcp:.* and tcp:.* are the same Docker engine$/],
    ['are rejected if the first is not a manager', worker, manager, 'is not a Docker Swarm manager'],
    [
      'are rejected if one is in another swarm',
      manager,
      { ...worker, Swarm: { NodeID: 'c' } },
      'is not in the Docker Swarm',
    ],
    ['are rejected if one is in no swarm', manager, { ...worker, Swarm: { NodeID: '' } }, 'is not in the Docker Swarm'],
  ])('%s', async (_, first, second, refusal) => {
    await withEngine({ info: first, nodes }, (one) =>
      withEngine({ info: second }, async (other) => {
        const connected = connectEngines([one, other]);
        if (refusal === null) await expect(connected).resolves.toHaveLength(2);
        else await expect(connected).rejects.toThrow(refusal);
      }),
    );
  });
});

describe('watching node events', () => {
  const watched = { nodes: ['n1'], filters: {}, nodeOf: () => 'n1', onStart: () => undefined };

  it('closes all connections if one engine refuses', async () => {
    const stream = new PassThrough();
    const engines = [{ getEvents: async () => stream }, { getEvents: () => Promise.reject(new Error('refused')) }];
    await expect(watchNodes(engines.map(dockerOf), { ...watched, onExit: async () => undefined })).rejects.toThrow(
      'refused',
    );
    expect(stream.destroyed).toBe(true);
  });

  it.each([
    ['SIGQUIT long before', 3, 600, 1, false],
    ['SIGTERM just before', 15, 5, 0, true],
    ['SIGHUP just before', 1, 5, 1, false],
    ['SIGUSR1 long before, which the exit code names', 10, 600, 138, true],
  ])('detects whether a signal terminated a node: %s', async (_, signal, afterS, exitCode, signalled) => {
    const stream = new PassThrough();
    const exits: NodeExit[] = [];
    const watch = await watchNodes([dockerOf({ getEvents: async () => stream })], {
      ...watched,
      onExit: async (exit) => void exits.push(exit),
    });
    const report = (Action: string, time: number, Attributes = {}) =>
      stream.write(`${JSON.stringify({ Action, time, Actor: { ID: 'c1', Attributes } })}\n`);
    report('start', 1000);
    report('kill', 1000, { signal: `${signal}` });
    report('die', 1000 + afterS, { exitCode: `${exitCode}` });
    await watch.lifecycle('n1').waitUntil(({ exitCode: code }) => code !== null, 'n1 ended');
    expect(exits).toMatchObject([{ exitCode, signalled }]);
    watch.close();
  });
});
