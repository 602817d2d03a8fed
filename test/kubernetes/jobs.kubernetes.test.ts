import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, it, onTestFinished } from 'vitest';
import { Kubectl } from '../../src/cluster/kubernetes/kubectl.ts';
import type { Summary } from '../../src/runner/many/summary.ts';
import { readNightly } from '../../src/runner/nightly/folder.ts';
import { type RunningCommand, start, writeFiles } from '../cli/command-line.ts';
import { root } from '../support/pages.ts';

const namespace = `jobs-${process.pid}`;
const target = `test/${namespace}`;
const admin = new Kubectl(target);
const directory = mkdtempSync(join(tmpdir(), 'raft-chaos-test-'));
const project = join(directory, 'project');
const pollOptions = { timeout: 600_000, interval: 1000 };
const small = '--nodes 3 --time-limit 2 --rate 50';
const buggy = `${small} --bug lost-ack --nemesis partition:shape=isolate-leader:every=1:for=0.9`;
let image = '';

const projectFiles = {
  'server.js': `const sets = {};
    require('node:http').createServer(async (request, response) => {
      const values = (sets[request.url] ??= []);
      let body = '';
      for await (const chunk of request) body += chunk;
      if (body !== '') values.push(JSON.parse(body));
      response.setHeader('content-type', 'application/json').end(JSON.stringify(values));
    }).listen(3000);`,
  'system.ts': `import { defineSystem } from 'raft-chaos';
    export default defineSystem({
      name: 'numbers', program: './server.js', port: 3000, nodes: 1,
      clients: { set: (node) => ({
        add: async (key: string, value: number) => void (await node.post('/' + key, value)),
        read: (key: string) => node.get('/' + key),
      }) },
    });`,
};

const kubectl = (args: string) => admin.run(args.split(' '), { timeoutMs: 120_000 });
const shardSelector = (number: number) => `--selector=batch.kubernetes.io/job-completion-index=${number - 1}`;
const logOf = (number: number) => kubectl(`logs ${shardSelector(number)}`).catch(() => '');
const jobFlags = (shards: number, runner = image) =>
  `--kubernetes ${target} --shards ${shards} --runner-image ${runner}`;

/** Starts a command as a service account that has only the Role `raft-chaos-jobs`. */
function command(args: string): RunningCommand {
  const running = start(args.split(' '), { KUBECONFIG: join(directory, 'kubeconfig') }, project);
  onTestFinished(() => void running.kill('SIGINT'));
  return running;
}

async function expectStatus({ finished }: RunningCommand, status: number) {
  const result = await finished;
  expect(result.status, result.stderr + result.stdout).toBe(status);
  expect(result.stderr).not.toContain('another build');
  return result;
}

async function recordOf(running: RunningCommand, status: number): Promise<Summary> {
  return JSON.parse((await expectStatus(running, status)).stdout);
}

beforeAll(async () => {
  writeFiles(project, projectFiles);
  image = execFileSync('node', [join(import.meta.dirname, 'runner-image.mjs'), project], { encoding: 'utf8' });
  await kubectl(`create namespace ${namespace}`);
  await kubectl(`label namespace ${namespace} pod-security.kubernetes.io/enforce=restricted`);
  await admin.run(['apply', '--filename', join(root, 'examples/kubernetes/role.yaml')]);
  await kubectl('create serviceaccount ci');
  await kubectl(`create rolebinding ci --role raft-chaos-jobs --serviceaccount ${namespace}:ci`);
  const token = (await kubectl('create token ci --duration 2h')).trim();
  const config = await admin.json<{ users: { name: string }[] }>(['config', 'view', '--flatten']);
  const users = config.users.map(({ name }) => ({ name, user: { token } }));
  writeFiles(directory, { kubeconfig: JSON.stringify({ ...config, users }) });
});

afterEach(async () => {
  // Only a Job from --dry-run has this name. The commands must delete all others.
  await kubectl('delete job raft-chaos --ignore-not-found');
  rmSync(join(project, 'nightly-runs'), { recursive: true, force: true });
  await expect.poll(() => kubectl('get jobs,pods --output=name'), { ...pollOptions, timeout: 90_000 }).toBe('');
});

afterAll(async () => {
  rmSync(directory, { recursive: true });
  await kubectl(`delete namespace ${namespace} --wait=false --ignore-not-found`);
});

it('four shards, of which one loses its pod halfway, find a bug once, and it replays locally', async () => {
  // Each shard gets every fourth run of the eight tests.
  const tests = JSON.stringify([{ concurrency: [3, 4, 5, 6, 7, 8, 9, 10] }]);
  const nightly = command(`nightly ${jobFlags(4)} ${buggy} --tests ${tests} --seeds 25 --seed 5 --json`);
  await expect.poll(() => logOf(2), { ...pollOptions, interval: 300 }).toContain(' INVALID');
  await kubectl(`delete pod ${shardSelector(2)}`);

  const { id, failures, warnings, missingShards } = await recordOf(nightly, 1);
  expect(failures[0]?.system).toBe('raft with bug lost-ack');
  expect(missingShards).toEqual([]);
  expect(warnings.join().match(/shard \S+ lost a pod/g)).toEqual(['shard 2/4 lost a pod']);
  expect(readdirSync(join(project, 'nightly-runs'))).toEqual([id, 'ledger.json']);
  const folder = join(project, 'nightly-runs', id);
  expect(readFileSync(join(folder, 'index.html'), 'utf8').match(/<td class="failure"/g)).toHaveLength(failures.length);

  const records = [...readNightly(folder).records];
  expect(records).toHaveLength(8 * 25);
  const failed = records.filter(({ valid }) => valid === false);
  expect(new Set(failed.map(({ seed }) => seed)).size).toBe(failed.length);

  const example = failed.find((run) => run.folder?.includes('shard-2/'));
  const original = join(folder, example?.folder ?? '');
  const sha256 = createHash('sha256')
    .update(readFileSync(join(original, 'history.jsonl')))
    .digest('hex');
  expect((await expectStatus(command(`replay ${original} --json`), 1)).stdout).toContain(sha256);
  const rerun = await expectStatus(command(`${example?.command.replace('raft-chaos ', '')} --json`), 1);
  expect(JSON.parse(rerun.stdout).historySha256).toBe(sha256);
});

it('a Job from --dry-run does not retry a shard with a bug, and is collected after it has ended', async () => {
  const { stdout } = await expectStatus(command(`nightly ${jobFlags(1)} ${buggy} --seeds 20 --seed 5 --dry-run`), 0);
  await admin.run(['apply', '--filename=-'], { input: stdout });
  await expect.poll(() => kubectl('get job raft-chaos'), pollOptions).toMatch(/\bFailed\b/);
  expect((await kubectl('get pods --output=name')).trim().split('\n')).toHaveLength(1);
  const { failures } = await recordOf(command(`nightly collect raft-chaos --kubernetes ${target} --json`), 1);
  expect(failures).toHaveLength(1);
});

it("a Job of the user's system is valid, but unknown without the log of one shard", async () => {
  const args = `nightly ${jobFlags(2)} --system ./system.ts --nemesis none --time-limit 1 --rate 50 --seeds 201 --dry-run`;
  await admin.run(['apply', '--filename=-'], { input: (await expectStatus(command(args), 0)).stdout });
  const collect = () => command(`nightly collect raft-chaos --kubernetes ${target} --json`);
  expect((await recordOf(collect(), 0)).tests[0]?.counts.valid).toBe(201);
  await kubectl(`delete pod ${shardSelector(1)}`);
  expect(await recordOf(collect(), 2)).toMatchObject({ valid: 'unknown', missingShards: ['1/2'] });
});

it('an evicted shard is retried, and Ctrl-C deletes the Job', async () => {
  const nightly = command(`nightly ${jobFlags(1)} ${small} --seeds 25000`);
  const podName = () =>
    kubectl('get pods --field-selector=status.phase=Running --output=jsonpath={.items[*].metadata.name}');
  await expect.poll(() => logOf(1), pollOptions).toContain('running 1 test');
  const name = await podName();
  const input = JSON.stringify({ apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name } });
  await admin.run(['create', `--raw=/api/v1/namespaces/${namespace}/pods/${name}/eviction`, '--filename=-'], { input });
  await expect.poll(podName, pollOptions).not.toBeOneOf(['', name]);
  nightly.kill('SIGINT');
  await expectStatus(nightly, 2);
});

it('a deleted pod reports the bug that it has found, even if its retry never does', async () => {
  const nightly = command(`nightly ${jobFlags(1)} ${buggy} --budget 1h --seed 5 --json`);
  await expect.poll(() => logOf(1), pollOptions).toContain(' INVALID');
  await kubectl(`delete pod ${shardSelector(1)}`);
  nightly.kill('SIGINT');
  expect((await recordOf(nightly, 1)).failures[0]?.system).toBe('raft with bug lost-ack');
});

it('names a module that the image lacks', async () => {
  writeFiles(project, { 'new.ts': projectFiles['system.ts'] });
  const { stderr } = await expectStatus(command(`nightly ${jobFlags(1)} --system ./new.ts`), 2);
  expect(stderr).toContain('new.ts: there is no such file');
});

it('reports that the image cannot be pulled', async () => {
  const { stderr } = await expectStatus(command(`nightly ${jobFlags(1, `${image}-x`)} --pending-timeout 20`), 255);
  expect(stderr).toMatch(/no progress for 20 s: (ErrImagePull|ImagePullBackOff)/);
});

it('reports that a pod cannot be scheduled', async () => {
  const { stdout } = await expectStatus(command(`nightly ${jobFlags(1)} --dry-run`), 0);
  await admin.run(['apply', '--filename=-'], { input: stdout.replace('cpu: "1"', 'cpu: "9999"') });
  const collect = command(`nightly collect raft-chaos --kubernetes ${target} --pending-timeout 8`);
  expect((await expectStatus(collect, 255)).stderr).toMatch(/no progress.*Insufficient cpu/);
});

it('reports that a quota refuses the pods', async () => {
  await kubectl('create quota none --hard=pods=0');
  const { stderr } = await expectStatus(command(`nightly ${jobFlags(1)} --pending-timeout 8`), 255);
  await kubectl('delete quota none');
  expect(stderr).toMatch(/no progress.*quota/);
});
