import { once } from 'node:events';
import { chmodSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import type { TestedNode } from 'raft-chaos';
import { describe, expect, it } from 'vitest';
import { clients } from '../../systems/maelstrom/clients.ts';
import { commandOf, imageOf } from '../../systems/maelstrom/program.ts';
import { Services } from '../../systems/maelstrom/services.ts';
import { neighbours } from '../../systems/maelstrom/topologies.ts';
import system from '../../systems/maelstrom.ts';
import { writeFiles } from '../cli/command-line.ts';
import { bridges, clusterOf, fixture, openBroadcast, patience, temporaryFolder } from './maelstrom.fixtures.ts';

describe('the bridge', () => {
  it('carries messages between nodes, and traces them', async () => {
    const { cluster, first, last } = await bridges(fixture('bad-send-once.mjs'), ['n1', 'n2']);
    for (const bridge of [first, last]) {
      bridge.start();
    }
    await Promise.all([first.ready(), last.ready()]);
    await (await openBroadcast(first.node, cluster)).add(7);
    await expect.poll((await openBroadcast(last.node, cluster)).read, patience).toEqual([7]);
    await expect
      .poll(() => readFileSync(join(last.dataFolder, 'trace.jsonl'), 'utf8'), patience)
      .toMatch(/"event":"receive".*"from":"n1","to":"n2".*gossip/);
  });

  it('provides the service lin-kv', async () => {
    const { cluster, first } = await bridges(fixture('ok-proxy.mjs'), ['n1']);
    first.start();
    await first.ready();
    const client = await clients.register?.(first.node, cluster);
    expect(await client?.read('k1')).toBe(null);
    await client?.write('k1', 1);
    expect([await client?.cas?.('k1', 2, 3), await client?.cas?.('k1', 1, 3)]).toEqual([false, true]);
    expect(await client?.read('k1')).toBe(3);
  });

  it.each([
    ['echo hello; read more', 1, 'the program printed: hello'],
    ['true', 0, 'a node must keep running'],
    ['echo oops >&2; exit 3', 3, 'oops'],
  ])('exits with an explanation if the program is `%s`', async (script, status, message) => {
    const child = (await bridges(['sh', '-c', `read init; ${script}`], ['n1'])).first.start();
    const [stderr, [code]] = await Promise.all([text(child.stderr), once(child, 'exit')]);
    expect([code, stderr]).toEqual([status, expect.stringContaining(message)]);
  });
});

describe('the clients', () => {
  const answering = (response: object) => ({ name: 'n1', post: async () => response }) as unknown as TestedNode;

  it('take only the definite errors for refusals', async () => {
    const definite = [1, 10, 11, 12, 14, 20, 21, 22, 30];
    for (const code of [...definite, 0, 13, 1000]) {
      const client = await clients.register?.(answering({ type: 'error', code }), clusterOf(['n1']));
      await expect(client?.write('k1', 1)).rejects.toMatchObject({
        name: definite.includes(code) ? 'Refused' : 'Error',
      });
    }
  });

  it('translate the integer keys of a transaction back', async () => {
    const client = await clients.append?.(answering({ type: 'txn_ok', txn: [['r', 12, [1]]] }), clusterOf(['n1']));
    expect(await client?.transact([['r', 'k12', null]])).toEqual([['r', 'k12', [1]]]);
  });
});

it('has separate stores, which create a key in a cas only if asked', () => {
  const services = new Services();
  const cas = { type: 'cas', key: 'x', from: [1], to: [1] };
  expect(services.handle('seq-kv', cas)).toMatchObject({ code: 20 });
  expect(services.handle('seq-kv', { ...cas, create_if_not_exists: true })).toEqual({ type: 'cas_ok' });
  expect(services.handle('seq-kv', { ...cas, from: [1] })).toEqual({ type: 'cas_ok' });
  expect(services.handle('lww-kv', { type: 'read', key: 'x' })).toMatchObject({ code: 20 });
  expect([1, 2].map(() => services.handle('lin-tso', { type: 'ts' })['ts'])).toEqual([0, 1]);
});

it('arranges nodes in a grid', () => {
  const grid = { a: ['b', 'd'], b: ['a', 'c', 'e'], c: ['b'], d: ['a', 'e'], e: ['b', 'd'] };
  expect(neighbours('grid', Object.keys(grid))).toEqual(grid);
});

it('refuses a workload that has no checker', () => {
  expect(system.tuning?.resolveWorkload?.('lin-kv')).toBe('register');
  expect(() => system.tuning?.resolveWorkload?.('kafka')).toThrow('no checker');
});

describe('a program', () => {
  function program(content: string, mode = 0o755) {
    const folder = temporaryFolder();
    writeFiles(folder, { main: content, 'library.py': '', 'runs/old': '' });
    chmodSync(join(folder, 'main'), mode);
    return { program: join(folder, 'main') };
  }

  it('is copied with its siblings and its interpreter if it is a script', () => {
    const options = program('#!/usr/bin/env -S python -u\nimport library\n');
    expect(commandOf(options)).toEqual(['python3', '-u', '/app/main']);
    const { context, buildArgs } = imageOf(options) as { context: object; buildArgs: object };
    expect(Object.keys(context).sort()).toEqual(['app/library.py', 'app/main', 'bridge']);
    expect(buildArgs).toEqual({ PACKAGES: 'python3' });
  });

  it('is refused if it cannot run', () => {
    expect(() => commandOf({ program: 'missing' })).toThrow('there is no file');
    expect(() => commandOf(program('#!/bin/sh', 0o644))).toThrow('not executable');
    expect(() => commandOf(program('MZ'))).toThrow('neither a Linux binary');
    expect(() => commandOf(program('#!/usr/bin/env lua'))).toThrow('its interpreter, lua');
  });
});
