import { PassThrough } from 'node:stream';
import type Docker from 'dockerode';
import { describe, expect, it } from 'vitest';
import type { NodeExit } from '../../../src/cluster/containers/lifecycle.ts';
import { watchNodes } from '../../../src/cluster/docker/node-watch.ts';

describe('watching node events', () => {
  const watched = { nodes: ['n1'], filters: {}, nodeOf: () => 'n1', onStart: () => undefined };

  it.each([
    ['SIGQUIT long before', 3, 600, 1, false],
    ['SIGTERM just before', 15, 5, 0, true],
    ['SIGHUP just before', 1, 5, 1, false],
    ['SIGUSR1 long before, which the exit code names', 10, 600, 138, true],
  ])('detects whether a signal terminated a node: %s', async (_, signal, afterS, exitCode, signalled) => {
    const stream = new PassThrough();
    const exits: NodeExit[] = [];
    const watch = await watchNodes({ getEvents: async () => stream } as unknown as Docker, {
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
