import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { zipSync } from 'fflate';
import {
  type AnomalyFocus,
  type ClusterInfo,
  type DiagramRow,
  NotLeader,
  ResponseError,
  type TestedNode,
} from 'raft-chaos';
import { describe, expect, it, onTestFinished } from 'vitest';
import { importedTraits } from '../../src/history/operation-traits.ts';
import { emptySecrets } from '../../src/system/cluster-info.ts';
import { clients } from '../../systems/maelstrom/clients.ts';
import { messageTraces } from '../../systems/maelstrom/messages.ts';
import { commandOf, imageOf } from '../../systems/maelstrom/program.ts';
import { Services } from '../../systems/maelstrom/services.ts';
import { neighbours } from '../../systems/maelstrom/topologies.ts';
import system from '../../systems/maelstrom.ts';
import { freePort, writeFiles } from '../cli/command-line.ts';
import { root } from '../support/pages.ts';

const fixture = (name: string) => [process.execPath, join(root, 'test/verdicts/accuracy/maelstrom', name)];

function temporaryFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'raft-chaos-test-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

function clusterOf(names: readonly string[]): ClusterInfo {
  const nodes = names.map((name) => ({ name, host: '127.0.0.1' }));
  return {
    id: crypto.randomUUID(),
    nodes,
    dependencies: [],
    seed: 1,
    secrets: emptySecrets(),
    options: { topology: 'grid' },
  };
}

/** Describes bridges on this machine. Each has a `start` function, and a handle for clients. */
async function bridges(command: readonly string[], names: readonly string[]) {
  const cluster = clusterOf(names);
  const nodes = await Promise.all(cluster.nodes.map(async (node) => ({ ...node, port: await freePort() })));
  const create = async (name: string) => {
    const port = await freePort();
    const dataFolder = temporaryFolder();
    const post = async (path: string, body?: unknown) => {
      const response = await fetch(`http://127.0.0.1:${port}${path}`, { method: 'POST', body: JSON.stringify(body) });
      if (!response.ok) {
        throw new ResponseError(path, response.status, await response.text());
      }
      return response.json();
    };
    const node = { name, host: '127.0.0.1', port, get: post, post } as unknown as TestedNode;
    const config = { self: name, nodes, port, command, dataFolder, stateFile: join(dataFolder, 'state') };
    const start = () => {
      const child = spawn(process.execPath, [join(root, 'systems/maelstrom/bridge/main.mjs'), JSON.stringify(config)]);
      onTestFinished(async () => {
        if (child.kill('SIGKILL')) {
          await once(child, 'exit');
        }
      });
      return child;
    };
    const ready = () => expect.poll(async () => system.ready?.node?.(node as never, cluster)).toBe(null);
    return { node, start, ready, dataFolder };
  };
  const [first, ...others] = await Promise.all(names.map(create));
  if (first === undefined) {
    throw new Error('no nodes');
  }
  return { cluster, first, last: others.at(-1) ?? first };
}

interface SetClient {
  add(element: unknown): Promise<unknown>;
  read(): Promise<number[]>;
}

const openBroadcast = async (node: TestedNode, cluster: ClusterInfo) =>
  (await clients['maelstrom-broadcast']?.(node, cluster)) as SetClient;

describe('the bridge', () => {
  it('carries messages between nodes, and traces them', { tags: 'integration' }, async () => {
    const { cluster, first, last } = await bridges(fixture('bad-send-once.mjs'), ['n1', 'n2']);
    for (const bridge of [first, last]) {
      bridge.start();
    }
    await Promise.all([first.ready(), last.ready()]);
    await (await openBroadcast(first.node, cluster)).add(7);
    await expect.poll((await openBroadcast(last.node, cluster)).read).toEqual([7]);
    expect(readFileSync(join(first.dataFolder, 'trace.jsonl'), 'utf8')).toContain(
      '"type":"gossip","fields":"message: 7"',
    );
    expect(readFileSync(join(last.dataFolder, 'trace.jsonl'), 'utf8')).toContain('"event":"receive"');
  });

  it('abbreviates a long message, and ends a full trace', { tags: 'integration' }, async () => {
    const { cluster, first, last } = await bridges(fixture('bad-send-once.mjs'), ['n1', 'n2']);
    const path = join(first.dataFolder, 'trace.jsonl');
    const usedBytes = 32 * 2 ** 20 - 2000;
    writeFiles(first.dataFolder, { 'trace.jsonl': '' });
    truncateSync(path, usedBytes);
    first.start();
    last.start();
    await Promise.all([first.ready(), last.ready()]);
    const client = await openBroadcast(first.node, cluster);
    for (let count = 0; count < 20; count++) {
      await client.add('x'.repeat(10_000));
    }
    const added = readFileSync(path).subarray(usedBytes).toString();
    expect(added).toMatch(/xxx….*"event":"full"}\n$/s);
    expect(added.length).toBeLessThan(2500);
  });

  it('provides the service lin-kv', { tags: 'integration' }, async () => {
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
  ])('exits with an explanation if the program is `%s`', { tags: 'integration' }, async (script, status, message) => {
    const child = (await bridges(['sh', '-c', `read init; ${script}`], ['n1'])).first.start();
    const [stderr, [code]] = await Promise.all([text(child.stderr), once(child, 'exit')]);
    expect([code, stderr]).toEqual([status, expect.stringContaining(message)]);
  });

  it('distinguishes ids that differ only beyond 53 bits', { tags: 'slow' }, async () => {
    const script = `while read line; do
      n=$(echo "$line" | sed 's/.*"msg_id":\\([0-9]*\\).*/\\1/'); src=$(echo "$line" | cut -d'"' -f4); type=$(echo "$line" | cut -d'"' -f14)
      echo '{"src":"n1","dest":"'$src'","body":{"type":"'$type'_ok","in_reply_to":'$n',"id":900719925474099200'$n'}}'; done`;
    const { cluster, first } = await bridges(['sh', '-c', script], ['n1']);
    first.start();
    await first.ready();
    const client = await clients['unique-ids']?.(first.node, cluster);
    expect(await client?.generate()).toContain('9007199254740992001');
    expect(await client?.generate()).toContain('9007199254740992002');
  });

  it('loses nothing while a peer is paused', { tags: 'slow' }, async () => {
    const { cluster, first, last } = await bridges(fixture('bad-send-once.mjs'), ['n1', 'n2']);
    first.start();
    const peer = last.start();
    await Promise.all([first.ready(), last.ready()]);
    const client = await openBroadcast(first.node, cluster);
    peer.kill('SIGSTOP');
    const sent = [1, 2, 3, 4, 5];
    for (const element of sent) {
      await client.add(element);
      // The pause must outlast the time after which a silent link counts as cut.
      await new Promise((resolve) => setTimeout(resolve, 500));
    }
    peer.kill('SIGCONT');
    await expect.poll((await openBroadcast(last.node, cluster)).read).toEqual(sent);
  });

  it('repeats init and topology after a restart', { tags: 'slow' }, async () => {
    const { cluster, first, last } = await bridges(fixture('ok-gossip.mjs'), ['n1', 'n2']);
    const killed = first.start();
    last.start();
    await Promise.all([first.ready(), last.ready()]);
    const client = await openBroadcast(first.node, cluster);
    killed.kill('SIGKILL');
    await once(killed, 'exit');
    first.start();
    await first.ready();
    await client.add(7);
    await expect.poll((await openBroadcast(last.node, cluster)).read).toEqual([7]);
  });
});

describe('the messages in the diagram', () => {
  type Line = readonly [timeMs: number, node: string, fields: object];
  const send = (ms: number, type: string): Line => [
    ms,
    'n1',
    { event: 'send', id: `${ms}`, to: 'n2', type, fields: '' },
  ];
  const delivered = (ms: number, type: string): Line[] => [
    send(ms, type),
    [ms + 1, 'n2', { event: 'receive', id: `${ms}` }],
  ];
  const pings = (...timesMs: number[]) => timesMs.flatMap((ms) => delivered(ms, 'ping'));

  /** Returns the rows that are not routine, each with the time at which it was sent. */
  function importantRows(lines: readonly Line[], about: object = {}): string[] {
    const focus = {
      anomaly: {},
      untilNs: 9e9,
      operations: [],
      traits: importedTraits,
      ...about,
    } as unknown as AnomalyFocus;
    const rows: DiagramRow[] = [];
    const explainer = messageTraces.explain(focus, ['n1', 'n2'], false, (row) => rows.push(row), {});
    for (const [ms, node, fields] of lines) {
      explainer.addEvent(ms * 1e6, messageTraces.parse(JSON.stringify({ time: ms * 1e6, ...fields }), node)!);
    }
    explainer.finish(9e9);
    return rows.filter(({ priority }) => priority <= 3).map((row) => `${(row.sentNs ?? row.timeNs) / 1e6} ${row.text}`);
  }

  it('stand out where the traffic changes, and are not interpreted', () => {
    const lines = [
      ...pings(0, 100),
      ...delivered(150, 'vote'),
      send(200, 'ping'),
      send(300, 'ping'),
      ...pings(600, 700),
    ];
    expect(importantRows(lines)).toEqual([
      '0 n1 sends n2 ping',
      '150 n1 sends n2 vote',
      '200 n1 sends n2 ping: message lost',
      '600 n1 sends n2 ping',
    ]);
  });

  it('stand out during a cited write, and before a crash', () => {
    const write = { invocation: { index: 1, node: 'n1', time: 90e6 }, completion: { time: 110e6 } };
    const lines = pings(0, 100, 200, 300, 400);
    expect(importantRows(lines, { operations: [write], cited: new Set([1]) }).map(parseFloat)).toEqual([0, 100]);
    expect(importantRows(lines, { anomaly: { kind: 'node-crash', nodes: ['n2'] } }).map(parseFloat)).toEqual([
      0, 200, 300, 400,
    ]);
  });

  it("are not called lost because the receiver's clock is behind, or its trace has ended", () => {
    const lines: Line[] = [
      [0, 'n2', { event: 'receive', id: '5' }],
      send(5, 'ping'),
      [900, 'n2', { event: 'full' }],
      send(950, 'ping'),
    ];
    expect(importantRows(lines)).toEqual([expect.stringContaining('size limit'), '5 n1 sends n2 ping']);
  });

  it.each(['{"time":1', 'null', '{}'])('skip the line %s', (line) => {
    expect(messageTraces.parse(line, 'n1')).toBe(null);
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

  it('seek the leader after error 11', async () => {
    const client = await clients.register?.(answering({ type: 'error', code: 11 }), clusterOf(['n1']));
    await expect(client?.write('k1', 1)).rejects.toBeInstanceOf(NotLeader);
  });

  it('translate the integer keys of a transaction back', async () => {
    const client = await clients.append?.(answering({ type: 'txn_ok', txn: [['r', 12, [1]]] }), clusterOf(['n1']));
    expect(await client?.transact([['r', 'k12', null]])).toEqual([['r', 'k12', [1]]]);
  });
});

it('has separate stores, which create a key in a cas only on request', () => {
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

  it('gets a Java that can load all classes if it is a jar', () => {
    const imageFor = (releases: Record<string, number>, script = '') => {
      const header = (release: number) => Uint8Array.of(0xca, 0xfe, 0xba, 0xbe, 0, 0, 0, release + 44);
      const jar = join(temporaryFolder(), 'node.jar');
      const classes = Object.entries(releases).map(([name, release]) => [`${name}.class`, header(release)]);
      writeFileSync(jar, Buffer.concat([Buffer.from(script), zipSync(Object.fromEntries(classes))]));
      return imageOf({ program: jar });
    };
    expect(imageFor({ Main: 17, 'META-INF/versions/25/Main': 25 })).toMatchObject({
      buildArgs: { PACKAGES: 'default-jre-headless' },
    });
    expect(imageFor({ Main: 8, 'lib/Codec': 25 })).toMatchObject({ conda: ['openjdk>=25'] });
    expect(imageFor({ Main: 21 }, '#!/bin/sh\nexec java -jar "$0"\n')).toMatchObject({ conda: ['openjdk>=21'] });
  });

  it('is refused if it cannot run', () => {
    expect(() => commandOf({ program: 'missing' })).toThrow('there is no file');
    expect(() => commandOf(program('#!/bin/sh', 0o644))).toThrow('not executable');
    expect(() => commandOf(program('MZ'))).toThrow('neither a Linux binary');
    expect(() => commandOf(program('#!/usr/bin/env lua'))).toThrow('its interpreter, lua');
  });
});
