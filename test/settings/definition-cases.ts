import { statSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import type { ClusterChanges } from '../../src/system/actions.ts';
import type { Readiness, SystemDefinition } from '../../src/system/definition.ts';
import type { HookedDependency } from '../../src/system/dependencies.ts';
import { writeLibraryProgram } from '../node/probe/library-program.ts';
import { compileAddOn } from '../support/add-on.ts';
import {
  type Case,
  expectUsageError,
  expectVerdict,
  invocations,
  type Outcome,
  probeProgram,
  type Runner,
} from './scenario.ts';

/** One run that exercises every field whose effect does not change the verdict. */
const fullRun = ({ probe }: Runner) =>
  expectVerdict(
    probe(
      `name: 'named', port: 3100, nodes: 2, keepFiles: /kept/,
      options: { greeting: { summary: 'a word', default: 'hello' } },
      command: ({ name }) => ['--id', name],
      environment: (_, { options }) => ({ GREETING: options.greeting, PRINT: 'INVARIANT holds' }),
      files: ({ name }) => ({ '/etc/probe.conf': 'of ' + name }),
      ignorePatterns: [/holds/],
      version: async () => '4.5.6',
      status: async (node) => (await node.get('/note/status'), { isLeader: node.name === 'n2' }),
      ready: { node: (node) => node.get('/note/ready'), cluster: ([first]) => first.get('/note/cluster') },
      dependencies: { db: {
        program: ${probeProgram}, port: 4000, keepFiles: /dropped/, command: () => ['db'],
        environment: () => ({ GREETING: 'of db' }), files: () => ({ '/etc/probe.conf': 'for db' }),
        ready: { node: (node) => node.get('/note/ready') },
      } }`,
      '--option greeting=moin',
    ),
    true,
  );

/** Only a run that is not valid keeps data files. */
const failedRun = ({ probe }: Runner, fields: string) =>
  expectVerdict(
    probe(
      `environment: () => ({ PRINT: 'sum is off', WAL_BYTES: '16000000' }), failurePatterns: [/is off/], ${fields}`,
    ),
    false,
  );

const output = ({ file }: Outcome, node: string) => file(`nodes/${node}/stdout.log`);

const prints =
  (node: string, text: string): Case =>
  async (runner) =>
    expect(output(await fullRun(runner), node)).toContain(text);

const kinds = ({ json }: Outcome) => json.anomalies.map(({ kind }) => kind);
const faults = ({ json }: Outcome) => [...new Set(json.faults.map(({ nemesis }) => nemesis))];

const withDb = (fields: string) => `dependencies: { db: { ...{ program: ${probeProgram}, port: 4000 }, ${fields} } }`;

const shellImage = `program: undefined, image: { packages: [], files: { '/srv/probe.mjs': ${probeProgram} }, run: ['mkdir -p /data'] },
  command: () => ['node', '/srv/probe.mjs', 'from-image'], environment: () => ({ PORT: '3000' })`;

const simulated = `program: undefined, simulate: async ({ node, log, server }) => {
  log('simulated');
  let next = 0;
  await new Promise((resolve) => server.serve({ host: node, port: 3000 }, (_, respond) => respond({ status: 200, body: next++ }), resolve));
}`;

const neverReady = "() => Promise.reject(new Error('not yet'))";

async function expectTimeout(outcome: Promise<Outcome>): Promise<void> {
  const { status, stderr } = await outcome;
  expect(stderr).toContain('not yet');
  expect(status).toBe(255);
}

/** The type makes a new field without a test fail the build. */
export const definitionCases: Readonly<Record<keyof SystemDefinition, Case>> = {
  name: async (runner) => expect((await fullRun(runner)).json['folder']).toContain('named-unique-ids'),
  options: async (runner) => {
    expect(output(await fullRun(runner), 'n1')).toContain('greeting moin');
    await expectUsageError(runner.probe(`options: { a: { summary: '', default: '', value: [] } }`), 'options.a.value');
  },
  program: prints('n1', 'args'),
  image: {
    sim: async ({ probe }) => {
      await expectUsageError(probe(shellImage), 'cannot be simulated');
      await expectUsageError(probe(`image: { dockerfile: 'Dockerfile', run: ['true'] }`), 'image.run');
      await expectUsageError(probe(`image: { conda: ['a'], packages: ['b'] }`), 'image.packages');
    },
    docker: async ({ probe }) => {
      expect(output(await expectVerdict(probe(shellImage), true), 'n1')).toContain('from-image');
      const compose = `program: undefined, image: { compose: 'compose.yml', services: ['a', 'b'], disposable: true }`;
      await expectUsageError(probe(`${compose}, environment: () => ({})`), 'environment would have no effect');
      await expectUsageError(probe(`${compose}, nodes: 3`), 'nodes of');
    },
  },
  command: prints('n2', 'args --id,n2;'),
  environment: {
    sim: async (runner) => {
      expect(output(await fullRun(runner), 'n1')).toContain('greeting moin');
      for (const variable of ["NODE_OPTIONS: '--jitless'", "NODE_PATH: '/lib'"]) {
        await expectUsageError(runner.probe(`environment: () => ({ ${variable} })`), variable.replace(/:.*/, ''));
      }
    },
    docker: async (runner) => expect(output(await fullRun(runner), 'n1')).toContain('greeting moin'),
  },
  files: async (runner) => {
    expect(output(await fullRun(runner), 'n2')).toContain('file of n2;');
    await expectUsageError(runner.probe(`${simulated}, files: () => ({})`), 'files would have no effect');
    if (runner.backend === 'sim') {
      await expectUsageError(runner.probe(`files: () => ({ '/app/a.json': '' })`), 'files:');
    }
  },
  port: prints('n1', 'port 3100'),
  nodes: async (runner) =>
    expect(new Set(invocations(await fullRun(runner)).map(({ node }) => node))).toEqual(new Set(['n1', 'n2'])),
  minNodes: ({ probe }) => expectUsageError(probe('minNodes: 3'), 'minNodes is 3'),
  dependencies: prints('db', 'args db'),
  restart: async ({ probe }) => {
    const crashing = `environment: () => ({ CRASH: 'once' })`;
    expect(kinds(await probe(crashing, '--recovery-timeout 3'))).toContain('node-crash');
    await expectVerdict(probe(`${crashing}, restart: 'on-failure'`, '--time-limit 6'), true);
  },
  ready: prints('n1', 'note ready'),
  status: async (runner) => {
    const roles = (await fullRun(runner)).history().filter(({ f }) => f === 'node-role');
    expect(roles.map(({ value }) => value)).toContainEqual(expect.objectContaining({ node: 'n2', role: 'leader' }));
  },
  version: async (runner) => expect((await fullRun(runner)).file('report.html')).toContain('named 4.5.6'),
  keepFiles: async (runner) => {
    expect((await fullRun(runner)).file('nodes/n1/data/kept.txt')).toBeNull();
    const { file, json } = await failedRun(runner, 'keepFiles: /kept|wal/');
    const { size, blocks } = statSync(`${json['folder']}/nodes/n1/data/wal`);
    expect(size).toBe(16e6);
    // Other file systems, such as APFS, may fill small holes.
    if (runner.backend === 'docker' && process.platform === 'linux') {
      expect(blocks * 512).toBeLessThan(1e6);
    }
    expect([file('nodes/n1/data/kept.txt'), file('nodes/n1/data/dropped.txt')]).toEqual(['kept.txt', null]);
    expect(file('nodes/n1/data/kept-n1%3A80')).toBe('kept-n1:80');
  },
  addOns: async ({ probe, backend, directory }) => {
    const file = compileAddOn(join(directory, 'app'));
    const loads = `environment: () => ({ ADD_ON: '${backend === 'sim' ? file : './adder.node'}' })`;
    if (backend === 'sim') {
      await expectUsageError(probe(loads), "addOns: ['adder']");
    }
    expect(output(await probe(`${loads}, addOns: ['adder']`), 'n1')).toContain('sum 3');
  },
  optionalCommands: async ({ probe, backend }) => {
    const runs = `environment: () => ({ RUN: 'sync' })`;
    if (backend === 'sim') {
      await expectUsageError(probe(runs), "optionalCommands: ['sync']");
    }
    const outcome = await probe(`${runs}, optionalCommands: ['sync']`);
    expect(output(outcome, 'n1')).toContain(backend === 'sim' ? 'status null' : 'status 0');
  },
  failurePatterns: async ({ probe, backend }) => {
    const fields = `environment: () => ({ PRINT: 'sum is off' }), failurePatterns: [/is off/]`;
    expect(kinds(await probe(fields))).toEqual(['failing-line']);
    if (backend === 'sim') {
      expect((await probe(fields, '--seeds 2 --shrink 0')).status).toBe(1);
    }
  },
  secrets: async ({ probe }) => {
    const outcome = await probe(
      `secrets: ['PRINT'], environment: () => ({ PRINT: 'INVARIANT of mine' }), failurePatterns: [/^INVARIANT/]`,
    );
    expect(output(outcome, 'n1')).toContain('[redacted]');
    expect(output(outcome, 'n1') + outcome.stdout).not.toContain('of mine');
    // The line that fails the run is itself the secret.
    expect(kinds(outcome)).toEqual(['failing-line']);
  },
  failOnLoggedErrors: async ({ probe }) => {
    const trace = 'java.lang.AssertionError\n\tat org.example.Log.append(Log.java:7)';
    const printing = `environment: () => ({ PRINT: ${JSON.stringify(trace)} })`;
    expect(kinds(await probe(printing))).toEqual([]);
    expect(kinds(await probe(`${printing}, failOnLoggedErrors: true`))).toEqual(['logged-error']);
  },
  ignorePatterns: async (runner) => {
    expect(output(await fullRun(runner), 'n1')).toContain('INVARIANT holds');
    const warning = expect.stringContaining('ignorePatterns');
    expect((await fullRun(runner)).json.warnings?.map(({ sentence }) => sentence)).not.toContainEqual(warning);
    const outcome = await runner.probe(`environment: () => ({ PRINT: 'INVARIANT holds' })`);
    expect(kinds(outcome)).toEqual([]);
    expect(outcome.json.warnings?.map(({ sentence }) => sentence)).toContainEqual(warning);
  },
  kind: async ({ probe }) => {
    const failing = (kind: string) => probe(`environment: () => ({ FAIL: '503' }), kind: '${kind}'`);
    expect(kinds(await failing('service'))).toContain('unexplained-error');
    expect(kinds(await failing('replicated'))).not.toContain('unexplained-error');
  },
  expectedErrors: async ({ probe }) => {
    const failing = (pattern: string) => probe(`environment: () => ({ FAIL: '503' }), expectedErrors: [${pattern}]`);
    expect(kinds(await failing('/status 503/'))).toEqual([]);
    expect(kinds(await failing('/status 502/'))).toContain('unexplained-error');
  },
  finalChecks: async ({ probe }) => {
    const checking = (check: string) =>
      probe(`${withDb('')}, convergenceMs: 1000, finalChecks: { 'all is well': ${check} }`);
    // The element appears 200 ms after the first attempt.
    const late = `async (node) => (await node('db').get('/add/k/1'), (await node('db').get('/set/k')).length > 0 ? [] : ['late'])`;
    expect((await expectVerdict(checking(late), true)).json.summary).toContain('"all is well" held');
    const violated = await expectVerdict(checking('async () => [{ id: 7n }]'), false);
    expect(violated.json.summary).toContain('"all is well" found 1 violation: {"id":"7"}');
    for (const [check, reason] of [
      ['async () => true', 'expected an array'],
      [`(node) => node('bd').get('/')`, 'there is no node bd'],
    ] as const) {
      expect((await expectVerdict(checking(check), 'unknown')).json.summary).toContain(reason);
    }
  },
  upgradeTo: {
    sim: ({ probe }) => expectUsageError(probe(withActions, '--nemesis upgrade'), 'upgradeTo'),
    docker: async ({ probe }) =>
      expect(output(await probe(`${withActions}, ${shellImage}`, '--nemesis upgrade'), 'n1')).toContain(
        'file upgraded',
      ),
  },
  ballast: {
    sim: ({ probe }) =>
      expectUsageError(
        probe(`kind: 'replicated', ballast: async () => {}`, '--nemesis kill --sweep cause=rotation/80mb'),
        'some need containers',
      ),
    docker: async ({ probe }) => {
      const fields = `kind: 'replicated', ballast: (node, bytes) => node.get('/note/ballast-' + bytes)`;
      const outcome = await probe(fields, '--nemesis kill --sweep cause=rotation/80mb --time-limit 10');
      expect(output(outcome, 'n1')?.match(/note ballast-262144/g)?.length).toBeGreaterThanOrEqual(320);
    },
  },
  actions: async ({ probe, backend }) => {
    const actions = `actions: {
      echo: async (node) => node.get('/note/' + (await node.exec(['echo', '-n', 'echoed']))),
      fail: (node) => node.exec(['sh', '-c', 'echo no >&2; exit 3']),
    }`;
    const outcome = await probe(actions, '--nemesis action:fault=none:every=1 --time-limit 6');
    const reason = backend === 'sim' ? 'node.exec cannot run sh in a simulation' : 'sh exited with status 3: no';
    expect(outcome.json.warnings?.map(({ sentence }) => sentence)).toContain(
      `the action fail never succeeded: ${reason}`,
    );
    expect(output(outcome, 'n1')?.includes('note echoed')).toBe(backend === 'docker');
    await expectUsageError(probe('actions: { transferLeadershp: () => {} }'), 'transferLeadership');
  },
  simulate: {
    sim: async ({ probe }) => {
      const outcome = await expectVerdict(probe(`${simulated}, ready: { node: (node) => node.get('/') }`), true);
      expect(output(outcome, 'n1')).toContain('simulated');
      await expectTimeout(probe(`${simulated}, ready: { node: ${neverReady}, nodeTimeoutMs: 500 }`));
      await expectUsageError(probe('simulate: async () => {}'), 'simulate cannot be combined with program');
    },
    docker: ({ probe }) => expectUsageError(probe(simulated), 'cannot run in Docker'),
  },
  raftLibrary: async ({ probe, directory }) => {
    const program = JSON.stringify(await writeLibraryProgram(join(directory, 'library')));
    const fields = `program: ${program}, nodes: 3, raftLibrary: true`;
    const { json } = await expectVerdict(probe(fields), true);
    expect([json.checkers['replicas']?.valid, json.checkers['protocol']?.valid]).toEqual([true, true]);
  },
  observer: async ({ probe, raft }) => {
    // The built-in node is described like any other system. Its observer checks Raft's invariants.
    expect((await raft('')).json.checkers['protocol']?.valid).toBe(true);
    await expectUsageError(probe('observer: { trace: {} }'), 'observer.trace');
  },
  scenarios: {
    sim: async ({ probe }) => {
      const fields = `scenarios: [{ name: 'own', weight: 100, faults: [['pause:for=10ms']] }]`;
      const { json } = await probe(fields, '--seeds 2 --nemesis pause');
      expect(json['coverage']).toContainEqual(expect.objectContaining({ name: 'own', reachedRecently: true }));
      await expectUsageError(probe(`scenarios: () => [{ name: 'own', faults: [] }]`), 'scenarios.0.weight');
    },
    docker: ({ probe }) =>
      expectUsageError(probe(`scenarios: [{ name: 'own', weight: 1, faults: [['kil']] }]`), 'scenario own'),
  },
  tuning: async ({ probe }) => {
    const fields = `options: { bug: { summary: '', default: 'none' } },
      environment: (_, { options }) => ({ GREETING: options.bug }),
      tuning: {
        defaults: { opTimeoutMs: 1000, recoveryTimeoutMs: 30000, clientsPerNode: 3 },
        bugs: [{ name: 'rude', summary: '', workload: 'unique-ids', nemeses: [] }],
      }`;
    const outcome = await expectVerdict(probe(fields, '--bug rude --readers 0'), true);
    expect(output(outcome, 'n1')).toContain('greeting rude');
    expect(JSON.parse(outcome.file('test.json') ?? '').options).toMatchObject({
      concurrency: 3,
      opTimeoutMs: [1000, 1000],
    });
    const renaming = `tuning: { resolveWorkload: (name) => name + '-renamed' }`;
    await expectUsageError(probe(renaming, '--workload ids'), 'ids-renamed');
    await expectUsageError(probe('tuning: { default: {} }'), 'tuning.default');
  },
  guarantees: async ({ probe }) => {
    // An element appears 200 ms after its acknowledgement.
    const lagging = `clients: { set: (node) => ({
      add: (key, value) => node.get('/add/' + key + '/' + value), read: (key) => node.get('/set/' + key) }) }`;
    await expectVerdict(probe(lagging), false);
    await expectVerdict(probe(`${lagging}, guarantees: () => ({ set: 'eventual' })`), true);
    await expectUsageError(probe(`guarantees: () => ({ request: 'eventual' })`), 'Did you mean requests?');
    await expectUsageError(probe(`guarantees: () => ({ orders: 'eventual' })`), 'no workload orders');
    await expectUsageError(probe(`guarantees: () => ({ set: 'evntual' })`), 'no model evntual');
    const requests = `clients: { requests: (node) => ({
      request: (key) => node.get('/add/' + key.replace('-', '/')),
      effects: async (prefix) => (await node.get('/set/' + prefix.slice(0, -1))).map((number) => prefix + number) }) }`;
    const claiming = (claims: string) => probe(`${requests}, guarantees: () => ({ requests: ${claims} })`);
    await expectVerdict(claiming(`['eventual']`), true);
    expect(kinds(await claiming(`['idempotent', 'eventual']`))).toContain('duplicated');
    await expectUsageError(claiming(`'idempotant'`), 'Optional guarantees: idempotent');
    await expectUsageError(claiming(`['eventual', 'linearizable']`), 'takes one model');
  },
  survives: async ({ probe, backend }) => {
    expect(faults(await probe(`survives: ['pause']`, 'no--nemesis --time-limit 4'))).toEqual(['pause']);
    for (const args of ['', 'no--nemesis', 'no--nemesis --seeds 3']) {
      await expectUsageError(probe(`survives: ['kil']`, args), 'no nemesis "kil"');
      await expectUsageError(probe(`survives: ['kill:taget=one']`, args), 'taget');
      await expectUsageError(probe(`survives: ['transfer'], nodes: 3`, args), 'actions.transferLeadership');
    }
    if (backend === 'docker') {
      return;
    }
    const hangsAfterRestart = `environment: () => ({ HANG: 'after-restart' })`;
    const swarm = 'no--nemesis --seeds 3 --shrink 0 --recovery-timeout 2';
    expect((await probe(`${hangsAfterRestart}, survives: ['pause']`, swarm)).status).toBe(0);
    expect((await probe(`${hangsAfterRestart}, survives: ['kill']`, swarm)).status).toBe(1);
  },
  failoverMs: async ({ probe }) => {
    // Every client goes through n1, so nothing fails over.
    const fields = `nodes: 3, clients: { 'unique-ids': (_, { nodes }) => ({
      generate: async () => (await fetch('http://' + nodes[0].host + ':3000/id')).json() }) }`;
    const args = '--nemesis kill:nodes=n1:at=1:for=6 --time-limit 9';
    await expectVerdict(probe(fields, args), true);
    expect(kinds(await probe(`${fields}, failoverMs: 2000`, args))).toContain('no-progress');
  },
  // test/nemesis/player/new-leader.test.ts shows that it makes a failure of a warning.
  noOpEntry: async ({ probe }) => {
    await expectUsageError(probe('noOpEntry: true'), 'Report `commitIndex` and `lastIndex`');
  },
  // test/controller/groups.test.ts shows that it makes a difference.
  isRaft: ({ probe }) => expectUsageError(probe('isRaft: true'), 'isRaft needs status'),
  convergenceMs: async ({ probe }) => {
    // The nodes do not replicate, so they never converge.
    const fields = `nodes: 2, convergenceMs: 2000, guarantees: () => ({ set: 'eventual' }), clients: { set: (node) => ({
      add: (key, value) => node.get('/add/' + key + '/' + value), read: (key) => node.get('/set/' + key) }) }`;
    const { history } = await expectVerdict(probe(fields), false);
    const lastS = (f: string) => (history().findLast((item) => item.f === f)?.time ?? Number.NaN) / 1e9;
    const waitedS = lastS('read') - lastS('recovery');
    expect([waitedS >= 1.5, waitedS < 15]).toEqual([true, true]);
  },
  clients: async (runner) => {
    expect(invocations(await fullRun(runner)).map(({ f }) => f)).toContain('generate');
    const typo = `clients: { 'unique-ids': () => ({}), regster: () => ({}) }`;
    await expectUsageError(runner.probe(typo), 'Did you mean register?');
  },
};

export const readyCases: Readonly<Record<keyof Readiness, Case>> = {
  node: prints('n2', 'note ready'),
  nodeTimeoutMs: ({ probe }) => expectTimeout(probe(`ready: { node: ${neverReady}, nodeTimeoutMs: 1500 }`)),
  cluster: prints('n1', 'note cluster'),
  clusterTimeoutMs: ({ probe }) => expectTimeout(probe(`ready: { cluster: ${neverReady}, clusterTimeoutMs: 500 }`)),
};

const withActions = `nodes: 3,
  status: async ({ name }) => ({ isLeader: name === 'n1', members: ['n1', 'n2', 'n3'].map((id) => ({ id, role: 'voter' })) }),
  actions: {
    changeMembers: (node) => node.get('/note/members'),
    transferLeadership: (node) => node.get('/note/transfer'),
  },
  upgradeTo: { packages: [], files: { '/srv/probe.mjs': ${probeProgram} }, run: ['echo -n upgraded > /etc/probe.conf'] }`;

const replacingRun = ({ probe }: Runner) =>
  probe(
    `nodes: 3, status: async (node) => (await node.get('/note/status'), { isLeader: node.name === 'n1' }),
    files: ({ joins }) => ({ '/etc/probe.conf': joins ? 'joiner' : 'founder' }),
    actions: {
      removeMember: (node, { name }) => node.get('/note/remove-' + name),
      addMember: (node, { name }) => node.get('/note/add-' + name),
    }`,
    '--nemesis membership:nodes=n3',
  );

export const actionCases: Readonly<Record<keyof ClusterChanges, Case>> = {
  removeMember: async (runner) =>
    expect(output(await replacingRun(runner), 'n3')).toMatch(/file founder.*file joiner/s),
  addMember: async (runner) => expect(output(await replacingRun(runner), 'n1')).toMatch(/remove-n3.*add-n3/s),
  changeMembers: async ({ probe }) =>
    expect(output(await probe(withActions, '--nemesis membership'), 'n1')).toContain('note members'),
  transferLeadership: async ({ probe }) =>
    expect(output(await probe(withActions, '--nemesis transfer'), 'n1')).toContain('note transfer'),
};

const dropCommits = '--nemesis network:fault=drop-commits';

export const dependencyCases: Readonly<Record<keyof HookedDependency, Case>> = {
  program: prints('db', 'args'),
  image: {
    sim: ({ probe }) => expectUsageError(probe(withDb(shellImage)), 'its dependency db'),
    docker: async ({ probe }) =>
      expect(output(await probe(withDb(`${shellImage}, port: 3000`)), 'db')).toContain('from-image'),
  },
  command: prints('db', 'args db;'),
  environment: prints('db', 'greeting of db;'),
  files: prints('db', 'file for db;'),
  port: prints('db', 'port 4000'),
  instances: async ({ probe }) => {
    const fields = `environment: () => ({ GREETING: 'shared' }), ${withDb(`port: undefined, instances: 2, environment: () => ({ ROLE: 'worker' })`)}`;
    const outcome = await expectVerdict(probe(fields, '--time-limit 6 --nemesis kill:target=all:at=3:for=0.2'), true);
    for (const name of ['db-1', 'db-2']) {
      expect(output(outcome, name)?.match(/greeting shared/g)).toHaveLength(2);
    }
  },
  status: async ({ probe }) => {
    const coordinator = withDb(`instances: 3, status: async ({ name }) => ({ isLeader: name === 'db-2' })`);
    const values = (await expectVerdict(probe(coordinator), true)).history().map(({ value }) => value);
    expect(values).toContainEqual({ name: 'db', members: ['db-1', 'db-2', 'db-3'], quorum: 2, isCoordinator: true });
    expect(values).toContainEqual(expect.objectContaining({ node: 'db-2', group: 'db', role: 'leader' }));
  },
  isRaft: async ({ probe }) => {
    await expectUsageError(probe(withDb('isRaft: true')), 'db.isRaft needs status');
    const coordinator = withDb('instances: 2, isRaft: true, status: async () => ({ isLeader: true, term: 1 })');
    expect(kinds(await probe(coordinator, '--time-limit 4'))).toContain('election-safety');
  },
  intervalMs: async ({ probe }) => {
    const job = withDb(
      `port: undefined, intervalMs: 1000, command: () => ['job'], environment: () => ({ ROLE: 'job' })`,
    );
    const outcome = await expectVerdict(
      probe(job, '--time-limit 8 --nemesis kill:nodes=db:signal=term:at=1:for=0.2,pause:nodes=db:at=3:for=0.2'),
      true,
    );
    expect(output(outcome, 'db')?.match(/args job;/g)?.length).toBeGreaterThan(3);
    await expectUsageError(probe(withDb('intervalMs: 1000')), 'dependencies.db.intervalMs');
  },
  prepare: async ({ probe }) => {
    const fields = withDb(
      `prepare: async ({ name }) => ({ files: () => ({ '/etc/probe.conf': 'prepared for ' + name }) })`,
    );
    expect(output(await probe(fields), 'db')).toContain('file prepared for db;');
  },
  ready: async (runner) => {
    expect(output(await fullRun(runner), 'db')).toContain('note ready');
    await expectUsageError(runner.probe(withDb('ready: { cluster: async () => {} }')), 'dependencies.db.ready.cluster');
  },
  keepFiles: async (runner) => {
    expect((await fullRun(runner)).file('nodes/db/data/dropped.txt')).toBeNull();
    const { file } = await failedRun(runner, withDb('keepFiles: /dropped/'));
    expect([file('nodes/db/data/kept.txt'), file('nodes/db/data/dropped.txt')]).toEqual([null, 'dropped.txt']);
  },
  simulate: {
    sim: async ({ probe }) => expect(output(await probe(withDb(simulated)), 'db')).toContain('simulated'),
    docker: ({ probe }) => expectUsageError(probe(withDb(simulated)), 'its dependency db'),
  },
  optional: async ({ probe }) => {
    const erase = '--nemesis kill:nodes=db:data=erase:at=0.5:for=0.5';
    expect((await probe(withDb('optional: true'), erase)).json.faults).toMatchObject([{ effective: true }]);
    await expectUsageError(probe(withDb(''), erase), 'optional: true');
  },
  acknowledgesCommit: {
    sim: async ({ probe }) => {
      const { json } = await probe(withDb('acknowledgesCommit: () => true'), dropCommits);
      expect(JSON.stringify(json.faults)).toContain('drop-commits');
      await expectUsageError(probe(withDb(''), dropCommits), 'acknowledgesCommit');
    },
    docker: async ({ probe }) =>
      expect(JSON.stringify(await probe(withDb('acknowledgesCommit: () => true'), dropCommits))).toContain(
        'cannot inject',
      ),
  },
  survives: async ({ probe }) => {
    const targets = async (fields: string) =>
      (await probe(withDb(fields), '--nemesis pause:target=all')).json.faults.flatMap((fault) => fault.hit ?? []);
    expect(await targets(`survives: ['pause']`)).toContain('db');
    expect(await targets('')).toEqual(['n1']);
    await expectUsageError(probe(withDb(`survives: ['kil']`)), 'dependencies.db.survives');
  },
  chooseServer: async ({ probe, backend }) => {
    const { json } = await probe(withDb(`chooseServer: ({ name }) => 'own-' + name`));
    expect(json.servers).toEqual(backend === 'sim' ? ['db: own-db'] : undefined);
  },
};
