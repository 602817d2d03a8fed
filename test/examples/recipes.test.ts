import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, describe, expect, it } from 'vitest';
import { freeAddresses } from '../../examples/library/addresses.ts';
import { createProject, sources } from './recipe-project.ts';

/** Runs the programs of docs/raft/ in a temporary folder, and collects their output. */
class Recipes {
  readonly lines: string[] = [];
  readonly #folder = createProject();
  #peers = '';
  readonly #processes = new Map<string, ChildProcess>();

  static async create(count = 3): Promise<Recipes> {
    const recipes = new Recipes();
    recipes.#peers = (await freeAddresses(count)).join();
    return recipes;
  }

  start(program: string, node: string, ...args: string[]): void {
    const env = { PEERS: this.#peers };
    const child = spawn(process.execPath, [program, node, ...args], { cwd: this.#folder, env });
    this.#processes.set(node, child);
    child.stdout.on('data', (text) => this.lines.push(...String(text).trim().split('\n')));
    child.stderr.on('data', (text) => this.lines.push(`error of ${node}: ${text}`));
  }

  /** Runs all nodes once, without any message, so that a majority is enough afterwards. */
  async formCluster(): Promise<void> {
    const addresses = await freeAddresses(nodes.length);
    for (const [index, node] of nodes.entries()) {
      this.start('ready.mjs', node, addresses[index]!.split(':')[1]!);
    }
    for (const address of addresses) {
      while (!(await fetch(`http://${address}`).catch(() => null))?.ok) {
        await sleep(20);
      }
    }
    await Promise.all(nodes.map((node) => this.kill(node)));
    this.lines.length = 0;
  }

  async kill(node: string): Promise<void> {
    const child = this.#processes.get(node)!;
    if (child.kill('SIGKILL')) {
      await once(child, 'exit');
    }
    this.#processes.delete(node);
  }

  /** Deletes the directory of a node that does not run, and leaves its database. */
  removeDirectory(node: string): void {
    rmSync(join(this.#folder, 'data', node), { recursive: true });
  }

  /** Waits until `count` lines match, and returns their capture groups. */
  async waitForLines(pattern: RegExp, count: number): Promise<string[][]> {
    for (;;) {
      const matches = this.lines.map((line) => pattern.exec(line)).filter((match) => match !== null);
      if (matches.length >= count) {
        return matches.map((match) => match.slice(1));
      }
      await sleep(20);
    }
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#processes.keys()].map((node) => this.kill(node)));
    rmSync(this.#folder, { recursive: true });
  }
}

it('each recipe has a program that is tested', () => {
  expect([...sources.keys()]).toEqual([
    'config.mjs',
    'counter.mjs',
    'client.mjs',
    'system.mjs',
    'lock.mjs',
    'jobs.mjs',
    'ready.mjs',
    'level-store.mjs',
    'kv.mjs',
    'sqlite.mjs',
  ]);
});

const nodes = ['n1', 'n2', 'n3'];

describe('the recipe for', { tags: 'slow' }, () => {
  let recipes: Recipes | null = null;
  afterEach(async () => {
    await recipes?.stop();
    recipes = null;
  });

  it('a counter counts each increment once, although every node is killed', async () => {
    const project = await Recipes.create();
    recipes = project;
    const ports = (await freeAddresses(3)).map((address) => address.split(':')[1]!);
    const start = (node: string) => project.start('counter.mjs', node, ports[nodes.indexOf(node)]!);
    nodes.forEach(start);
    project.start('client.mjs', ports[0]!, ...ports.slice(1));
    for (const [round, victims] of [['n1'], ['n2'], ['n3'], nodes].entries()) {
      await project.waitForLines(/^\d+$/, 30 * (round + 1));
      await Promise.all(victims.map((node) => project.kill(node)));
      victims.forEach(start);
    }
    expect(await project.waitForLines(/^total: (\d+)$/, 1)).toEqual([['200']]);
    expect(project.lines.slice(0, -1).map(Number)).toEqual(Array.from({ length: 200 }, (_, index) => index + 1));
  });

  it('a lock gives each holder a higher token, even if the previous holder never released it', async () => {
    recipes = await Recipes.create();
    for (const node of nodes) {
      recipes.start('lock.mjs', node);
    }
    const held = await recipes.waitForLines(/^(n\d) has token (\d+)$/, 9);
    for (const node of nodes) {
      const tokens = held.filter(([holder]) => holder === node).map(([, token]) => Number(token));
      expect(tokens).toEqual(tokens.toSorted((a, b) => a - b));
    }
    expect(new Set(held.map(([, token]) => token)).size).toBe(9);
  });

  it('jobs runs each on the leader, including those submitted to a node that crashed', async () => {
    recipes = await Recipes.create();
    const ports = (await freeAddresses(3)).map((address) => address.split(':')[1] ?? '');
    for (const [index, node] of nodes.entries()) {
      recipes.start('jobs.mjs', node, ports[index] ?? '');
    }
    const add = async (job: string, index: number): Promise<string> => {
      for (;;) {
        const url = `http://127.0.0.1:${ports[index]}`;
        const response = await fetch(url, { method: 'POST', body: JSON.stringify(job) }).catch(() => null);
        if (response?.ok) {
          return await response.text();
        }
        await sleep(50);
      }
    };
    for (const index of [0, 1, 2]) {
      expect(await add(`early-${index}`, index)).toBe('waiting\n');
    }
    const [[first = ''] = []] = await recipes.waitForLines(/^(n\d) runs early-\d in term \d+$/, 3);
    await recipes.kill(first);
    const others = [0, 1, 2].filter((index) => nodes[index] !== first);
    for (const index of others) {
      await add(`late-${index}`, index);
    }
    const late = await recipes.waitForLines(/^(n\d) runs late-\d in term \d+$/, 2);
    expect(late.map(([node]) => node)).not.toContain(first);
    expect(await add('early-0', others[0] ?? 0)).toBe('done\n');
  });

  it('a readiness probe fails without a quorum, and succeeds with one', async () => {
    recipes = await Recipes.create();
    await recipes.formCluster();
    const [address = '', other = ''] = await freeAddresses(2);
    const probe = () =>
      fetch(`http://${address}`).then(async (response) => `${response.status} ${await response.text()}`);
    recipes.start('ready.mjs', 'n1', address.split(':')[1] ?? '');
    let reply = '';
    while (reply === '') {
      reply = await probe().catch(() => '');
    }
    // The status is 504 if the read has reached a leader that did not respond in time.
    const notReady = /^50[34] [a-z-]+\n$/;
    expect(reply).toMatch(notReady);
    recipes.start('ready.mjs', 'n2', other.split(':')[1] ?? '');
    while (notReady.test(reply)) {
      reply = await probe();
    }
    expect(reply).toBe('200 ready\n');
  });

  it('LevelDB lets one of many concurrent writers win, and keeps its value through a kill', async () => {
    recipes = await Recipes.create();
    await recipes.formCluster();
    const [address = '', other = ''] = await freeAddresses(2);
    const post = (path: string, body: object) =>
      fetch(`http://${address}${path}`, { method: 'POST', body: JSON.stringify(body) }).then((reply) => reply.json());
    const get = () => post('/get', { key: 'a' });
    recipes.start('kv.mjs', 'n1', address.split(':')[1]!);
    recipes.start('kv.mjs', 'n2', other.split(':')[1]!);
    await expect.poll(get).toBeNull();

    // An election may hide the winner's response, but there must never be two winners.
    const race = async () => {
      const writes = Array.from({ length: 20 }, () => post('/put', { key: 'a', from: null, value: 1 }));
      return (await Promise.all(writes)).filter((result) => result === true).length;
    };
    do {
      expect(await race()).toBeLessThanOrEqual(1);
    } while ((await get()) !== 1);

    await recipes.kill('n1');
    recipes.start('kv.mjs', 'n1', address.split(':')[1]!);
    await expect.poll(get).toBe(1);
  });

  it.each(['kv.mjs', 'sqlite.mjs'])('%s refuses the database of another cluster by its log ID', async (program) => {
    recipes = await Recipes.create(1);
    const [address = ''] = await freeAddresses(1);
    const port = address.split(':')[1]!;
    recipes.start(program, 'n1', port);
    if (program === 'kv.mjs') {
      const put = () => fetch(`http://${address}/put`, { method: 'POST', body: '{"key":"a","value":1}' });
      await expect.poll(() => put().then((reply) => reply.json())).toBe(true);
    } else {
      await recipes.waitForLines(/visits$/, 1);
    }
    await recipes.kill('n1');
    recipes.removeDirectory('n1');
    recipes.start(program, 'n1', port);
    expect(await recipes.waitForLines(/another cluster.*: (.*)/, 1)).toContainEqual([
      expect.stringContaining('differs'),
    ]);
  });

  it('SQLite applies each change exactly once, even after a kill or a snapshot install', async () => {
    recipes = await Recipes.create();
    await recipes.formCluster();
    for (const node of ['n1', 'n2']) {
      recipes.start('sqlite.mjs', node);
    }
    await recipes.waitForLines(/visits$/, 2);
    recipes.start('sqlite.mjs', 'n3');
    expect((await recipes.waitForLines(/^n3 has (\d+) visits$/, 1)).at(-1)).toEqual(['45']);
    await recipes.kill('n3');
    recipes.start('sqlite.mjs', 'n3');
    expect((await recipes.waitForLines(/^n3 has (\d+) visits$/, 2)).at(-1)).toEqual(['60']);
    expect(recipes.lines.filter((line) => line.startsWith('error'))).toEqual([]);
  });
});
