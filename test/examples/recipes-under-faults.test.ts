// @module-tag slow

// Each recipe runs whole, as it is printed. Only a server for the harness's clients is added.

import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { createRunner, expectVerdict } from '../settings/scenario.ts';
import { expectEffective } from '../support/premises.ts';
import { createProject, sources } from './recipe-project.ts';

interface Subject {
  readonly program: string;
  /** Whether the program's last statement waits for ever, so that the server must come first. */
  readonly neverEnds?: boolean;
  /** Source code that defines `routes`, in the scope of the program. */
  readonly routes: string;
  /** Source code for fields of the system's definition. */
  readonly fields: string;
}

const server = `
const { json: readBody } = await import('node:stream/consumers');
(await import('node:http')).createServer(async (request, response) => {
  try {
    const body = JSON.stringify(await routes[request.url.slice(1)](await readBody(request)));
    response.writeHead(200, { 'content-type': 'application/json' }).end(body);
  } catch (error) {
    response.writeHead(500).end(error.message);
  }
}).listen(3000);`;

function run({ program, neverEnds, routes, fields }: Subject, args: string) {
  const folder = createProject();
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, 'main.mjs'), neverEnds ? routes + server + program : program + routes + server);
  const common = `program: './main.mjs', nodes: 3, restart: 'on-failure', command: ({ name }) => [name, '8000'],
    environment: () => ({ PEERS: 'n1:7000,n2:7000,n3:7000', DATA: '/data', RAFT_SECRET: 'ab'.repeat(16) })`;
  return createRunner('sim', folder).probe(`${common}, ${fields}`, args);
}

/** A token must be unique, and higher than all that were granted before it was requested. */
const lock: Subject = {
  program: sources.get('lock.mjs')!,
  routes: `const routes = {
    async token() {
      const name = 'lock ' + Math.floor(Math.random() * 4);
      const held = await acquire(name, crypto.randomUUID(), 200);
      await release(name, (await renew(name, held)) ?? held);
      return held.token;
    },
  };`,
  fields: `raftLibrary: true, ...((highest = 0, stale = []) => ({
    finalChecks: { 'tokens grow': async () => stale },
    clients: { 'unique-ids': (node) => ({
      async generate() {
        const earlier = highest;
        const token = await node.post('/token', {});
        if (token <= earlier) stale.push({ token, earlier });
        highest = Math.max(highest, token);
        return token;
      },
    }) },
  }))()`,
};

/** Every accepted job must get done. */
const jobs: Subject = {
  program: sources.get('jobs.mjs')!,
  neverEnds: true,
  routes: `const routes = { done: () => raft.read(() => [...jobs.keys()].filter((job) => jobs.get(job) === 'done')) };`,
  fields: `raftLibrary: true, guarantees: () => ({ requests: 'eventual' }), clients: { requests: (node) => ({
    async request(job) {
      const { status, body } = await node.atPort(8000).request('POST', '/', job);
      if (status !== 200) throw new Error(body);
    },
    effects: async (prefix) => (await node.post('/done', {})).filter((job) => job.startsWith(prefix)),
  }) }`,
};

/** A node that says it is ready must have every message that was acknowledged before. */
const ready: Subject = {
  program: sources.get('ready.mjs')!,
  routes: `const added = [];
  (async () => {
    for await (const { payload } of raft.deliveries()) added.push(JSON.parse(Buffer.from(payload)));
  })().catch(() => {});
  const routes = {
    add: (pair) => raft.broadcast(Buffer.from(JSON.stringify(pair))),
    async read([name]) {
      const probe = await fetch('http://' + host + ':8000');
      if ((await probe.text()) !== 'ready\\n') throw new Error('not ready');
      return added.filter(([set]) => set === name).map(([, element]) => element);
    },
  };`,
  fields: `raftLibrary: { digest: false }, clients: { set: (node) => ({
    add: (set, element) => node.post('/add', [set, element]),
    read: (set) => node.post('/read', [set]),
  }) }`,
};

/** Every node must have each row. Inserting it again violates a constraint, which stops no node. */
const sqlite: Subject = {
  program: sources.get('sqlite.mjs')!,
  routes: `await run('CREATE TABLE IF NOT EXISTS sets (name, element, padding, UNIQUE (name, element))');
  const mistakes = ['CREATE TABLE sets (a)', 'INSERT INTO sets (a) VALUES (1)', 'INSERT INTO sets VALUES (1)', "SELECT json('{')", 'SELECT ('];
  await Promise.all(mistakes.map((sql) => run(sql)));
  const routes = {
    async add(pair) {
      const insert = () => run('INSERT INTO sets VALUES (?, ?, zeroblob(0))', ...pair);
      const results = [await insert(), await insert()].join();
      if (!results.startsWith('1,UNIQUE')) throw new Error(results);
      return true;
    },
    read: (name) => raft.read(() => database.all('SELECT element FROM sets WHERE name = ?', name).map((row) => row.element)),
  };`,
  fields: `${ready.fields}, raftLibrary: { digest: (file) => file.subarray(100) }`,
};

describe.each(Object.entries({ lock, jobs, ready, sqlite }))('the recipe %s', (_name, subject) => {
  it.each([
    'partition:every=3:for=2 --nemesis kill:every=4:for=1 --nemesis pause:every=5:for=1',
    'power:call=7:every=2:for=1',
    'disk:fault=full:every=3:for=1 --nemesis disk:fault=eio:every=4:for=1',
  ])('survives %s', async (nemeses) => {
    const { json } = await expectVerdict(run(subject, `--nemesis ${nemeses} --time-limit 12 --rate 10`), true);
    for (const nemesis of nemeses.split(' --nemesis ')) {
      expectEffective(json, nemesis.split(':')[0]!);
    }
  });
});

it("the guide's counter passes its own test, but not without the stamp", async () => {
  const check = (program: string) => {
    const folder = createProject();
    onTestFinished(() => rmSync(folder, { recursive: true }));
    writeFileSync(join(folder, 'counter.mjs'), program);
    // Some runs of the guide's swarm have five nodes.
    const args = '--nodes 5 --nemesis partition:every=3:for=2 --nemesis power:every=4:for=1 --time-limit 12';
    return createRunner('sim', folder).raft(`--system ${join(folder, 'system.mjs')} ${args}`);
  };
  const program = sources.get('counter.mjs')!;
  await expectVerdict(check(program), true);
  await expectVerdict(check(program.replace(', { stamp }', '')), false);
});

it('a full disk makes SQLite replicas diverge only if `apply` catches every error', { timeout: 900_000 }, async () => {
  // The mistake shows if a statement fails, but its position can still be stored. The harness's
  // full disk lets no file grow. So SQLite must keep its journal, and rows must exceed its cache.
  const pragmas = "database.exec('PRAGMA locking_mode = EXCLUSIVE; PRAGMA cache_size = 1');";
  const careful = {
    ...sqlite,
    fields: ready.fields,
    routes: pragmas + sqlite.routes.replace('zeroblob(0)', 'zeroblob(20000)'),
  };
  // This file is an earlier version of the recipe.
  const careless = { ...careful, program: readFileSync(join(import.meta.dirname, 'careless-sqlite.txt'), 'utf8') };

  // The disk must fill up between a message's write to the log and its delivery. Slow links
  // widen that window, and a low rate keeps the next write to the log from stopping the node first.
  const options = '--latency link=30ms..40ms --rate 3 --time-limit 12 --final-restart none';
  for (let seed = 1; seed <= 10; seed++) {
    const args = `--nemesis disk:fault=full:target=one:every=2:for=1 ${options} --seed ${seed}`;
    const { json } = await run(careless, args);
    if (json.anomalies.some(({ kind }) => kind === 'stale')) {
      await expectVerdict(run(careful, args), true);
      return;
    }
  }
  expect.fail('no run has found a replica that lacks a row');
});
