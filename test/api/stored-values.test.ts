// @module-tag slow

// Forges the fields of stored files, one at a time. The project's modules create the file `ran` if
// they receive forged text, and so does a forged command or module if it is executed.

import { createHash } from 'node:crypto';
import {
  cpSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { brotliCompressSync } from 'node:zlib';
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import { ChaosError } from '../../src/base/errors.ts';
import { shellSplit } from '../../src/base/escape.ts';
import { Interrupt } from '../../src/base/interrupt.ts';
import { flagOf, parseOptions, withDefaults } from '../../src/base/options.ts';
import { seededRandom } from '../../src/base/random.ts';
import { embeddedRunTag, readEmbeddedRun } from '../../src/controller/store/report-data.ts';
import { readNightly } from '../../src/runner/nightly/folder.ts';
import { decodeShard, type ShardResults } from '../../src/runner/nightly/kubernetes/shard-log.ts';
import { createManifest } from '../../src/runner/nightly/manifest.ts';
import { mergeShards } from '../../src/runner/nightly/merge.ts';
import { nightlyOptions } from '../../src/runner/nightly/options.ts';
import { runInProcess, writeFiles } from '../cli/command-line.ts';
import { withGitHub } from '../runner/nightly/report/github-api.ts';
import { scaled, testSeed } from '../support/scale.ts';
import { moduleOf } from '../support/tiny-service.ts';

const root = realpathSync(mkdtempSync(join(tmpdir(), 'raft-chaos-test-')));
const marker = join(root, 'ran');
/** The only folder that commands may write to. It is deep, so that an escape stays in `root`. */
const runs = join(root, 'a/b/c/d/e/runs');
const seed = testSeed();

const command = `FORGED; touch ${marker}`;
const payloads = [
  command,
  '../../../../FORGED',
  join(root, 'FORGED.mjs'),
  `--output=${root}/FORGED`,
  'FORGED',
  [command],
];

const tripwire = `import { writeFileSync } from 'node:fs';
const see = (...args) => { if (JSON.stringify(args).includes('FORGED')) writeFileSync(${JSON.stringify(marker)}, ''); };`;
const fields = `options: {
    version: { summary: 'a choice', default: 'a', values: ['a', 'b'] },
    label: { summary: 'free text', default: 'usual' },
  },
  image: (options) => { see(options); throw new Error('no image is needed'); },
  environment: (...args) => see(args, process.env.FLAVOUR) ?? {},
  scenarios: (options) => see(options) ?? [],
  tuning: { validate: (options) => see(options), resolveWorkload: (name) => see(name) ?? name },`;
const files = {
  'package.json': '{}',
  // Every id is the same, so every run fails.
  'server.cjs': "require('node:http').createServer((_, response) => response.end('1')).listen(80);",
  'system.mjs': moduleOf(fields, tripwire),
  'fault.mjs': `${tripwire} export default { name: 'mine', options: { file: { summary: 'free text', default: 'usual' } },
    inject: async ({ options, plan }) => see(options, plan), observe: async () => 0, hasEffect: () => true };`,
  'FORGED.mjs': `${tripwire} see('FORGED');`,
};

const system = join(root, 'system.mjs');
const fault = join(root, 'fault.mjs');
const code = { system, nemesis: `${fault}:file=mine:at=0.1:for=0.1`, option: 'label=mine' };
const nightly = {
  ...code,
  workload: 'unique-ids',
  backend: 'sim',
  timeLimit: 1,
  rate: 10,
  seeds: 1,
  seed: 1,
  budget: 600,
} as const;
const flagsOf = (options: object) => Object.entries(options).flatMap(([name, value]) => [flagOf(name), String(value)]);
const readJson = (...path: string[]) => JSON.parse(readFileSync(join(...path), 'utf8'));

let night: ShardResults;
let original: string;
let shrunk: string;

beforeAll(async () => {
  writeFiles(root, files);
  const nightlyDir = join(root, 'nights');
  const { status, stderr } = await runInProcess(['nightly', ...flagsOf({ ...nightly, nightlyDir })]);
  expect(status, stderr).toBe(1);
  const stored = readNightly(join(nightlyDir, readdirSync(nightlyDir).sort()[0]!));
  night = { ...stored, records: [...stored.records] };
  const run = night.records.find(({ shrunk }) => shrunk !== undefined)!;
  original = join(night.folder, run.folder!);
  shrunk = join(night.folder, Object.values(run.shrunk!)[0]!);
}, 180_000);
beforeEach(() => rmSync(marker, { force: true }));
afterAll(() => rmSync(root, { recursive: true }));

type Path = readonly string[];

function leavesOf(value: unknown, path: Path = []): Path[] {
  const entries = typeof value === 'object' && value !== null ? Object.entries(value) : [];
  return entries.length === 0 ? [path] : entries.flatMap(([key, child]) => leavesOf(child, [...path, key]));
}

function forge<Document extends object>(document: Document, path: Path, payload: unknown): Document {
  const copy = structuredClone(document);
  const parent = path.slice(0, -1).reduce((value: object, key) => Reflect.get(value, key), copy);
  const old = Reflect.get(parent, path.at(-1)!);
  // In `label=mine`, forge only the value, or the parser would reject every attempt.
  Reflect.set(parent, path.at(-1)!, /=mine/.test(old) ? old.replace('=mine', `=${payload}`) : payload);
  return copy;
}

function outsideRuns(): string[] {
  const paths = readdirSync(root, { recursive: true, encoding: 'utf8' }).map((name) => join(root, name));
  return paths
    .filter((path) => !path.startsWith(runs) && !runs.startsWith(path))
    .map((path) => `${path} ${statSync(path).mtimeMs}`);
}

/** Tries each payload in the `risky` fields, and a sample of the other combinations. */
async function fuzz<Document extends object>(
  document: Document,
  risky: RegExp,
  use: (forged: Document, field: string) => Promise<unknown>,
): Promise<void> {
  const all = leavesOf(document).flatMap((path) =>
    payloads.map((payload) => ({ path, payload, field: path.join('.') })),
  );
  const certain = all.filter(({ field }) => risky.test(field));
  expect(certain).not.toEqual([]);
  const before = outsideRuns();
  for (const { path, payload, field } of [...certain, ...seededRandom(seed).shuffle(all).slice(0, scaled(20, 100))]) {
    rmSync(runs, { recursive: true, force: true });
    await use(forge(document, path, payload), field);
    expect(outsideRuns(), `${field} = ${payload}, seed ${seed}`).toEqual(before);
  }
}

function storeRun(test: object): string {
  const folder = join(runs, 'sent');
  cpSync(original, folder, { recursive: true });
  writeFileSync(join(folder, 'test.json'), JSON.stringify(test));
  return folder;
}

function storeReport(run: object): string {
  writeFiles(runs, { 'report.html': `${embeddedRunTag}${JSON.stringify(run)}</script>` });
  return join(runs, 'report.html');
}

const replay = (path: string, options: object = code) =>
  runInProcess(['replay', path, ...flagsOf({ ...options, runsDir: runs })]);

const plannedEpisode = {
  electionMs: 300,
  steps: [{ atMs: 0, forMs: 1, kind: 'fault', nemesis: 'mine', target: { nodes: ['n1'], options: { file: 'mine' } } }],
};

it('refuses free text, and prints the command that passes it on', async () => {
  const test = forge(readJson(original, 'test.json'), ['options', 'system', 'options', 'label'], command);
  const { status, stderr } = await replay(storeRun(test), { system, nemesis: fault });
  expect([status, existsSync(marker)]).toEqual([254, false]);
  const confirmed = await runInProcess(shellSplit(/`raft-chaos (.*)`/.exec(stderr)![1]!));
  expect([confirmed.status, existsSync(marker)]).toEqual([1, true]);
});

it("replays with a shrunk run's own command, and refuses another value", async () => {
  const args = shellSplit(readJson(shrunk, 'test.json').command).slice(1);
  expect((await runInProcess([...args, '--runs-dir', runs])).status).toBe(1);
  expect((await replay(original, { ...code, option: ['version=b'] })).stderr).toContain('--option version');
});

it.each([
  ['test.options.system.options.version', command],
  ['test.options.nodes.0', 'FORGED'],
  ['test.options.nemeses.0.options.file', command],
  ['test.options.plannedEpisodes.0.steps.0.target.options.file', command],
])('refuses a Docker run with a forged %s', async (field, payload) => {
  const run = readEmbeddedRun(join(original, 'report.html'));
  Object.assign(run.test.options, { backend: 'docker', latencyUs: null, plannedEpisodes: [plannedEpisode] });
  const { status, stderr } = await replay(storeReport(forge(run, field.split('.'), payload)));
  expect([status, stderr, existsSync(marker)]).toEqual([254, expect.stringContaining('FORGED'), false]);
});

it.each([
  ['replay', 'system', { ...code, runsDir: runs }],
  ['replay', 'workload', { ...code, runsDir: runs, workload: 'unique-ids' }],
  ['shrink', 'system', { ...code, runsDir: runs }],
  ['report', 'system', { system }],
])('%s writes commands with the named %s, not the stored one', async (name, part, options) => {
  rmSync(runs, { recursive: true, force: true });
  const folder = storeRun(forge(readJson(original, 'test.json'), ['options', part, 'module'], './FORGED.mjs'));
  rmSync(join(folder, 'report.html'));
  const { status, stdout, stderr } = await runInProcess([name, folder, ...flagsOf(options)]);
  expect(status, stderr).toBeLessThan(2);
  const written = readdirSync(runs, { recursive: true, encoding: 'utf8' }).find((path) => path.endsWith('report.html'));
  const report = readFileSync(join(runs, written!), 'utf8');
  expect(report).toContain(`--system ${system}`);
  expect(`${stdout}${stderr}${report}`.match(/.{0,80}FORGED/g)).toBeNull();
});

it('a forged run executes nothing, and writes only runs', () =>
  fuzz(readJson(original, 'test.json'), /^environment|\.(version|label|file|name|bug|guarantee)$/, async (test) => {
    const folder = storeRun(test);
    if ((await replay(folder)).status === 254) {
      await runInProcess(['shrink', folder, ...flagsOf({ ...code, runsDir: runs, budget: 0 })]);
    }
  }));

it('so does the forged report of a shrunk run', () => {
  const run = readEmbeddedRun(join(shrunk, 'report.html'));
  Object.assign(run.test.options, { plannedEpisodes: [plannedEpisode] });
  return fuzz(run, /\.label$|target\.options/, (forged) => replay(storeReport(forged)));
});

it('so does a forged history, even with a matching hash', () => {
  const lines = readFileSync(join(original, 'history.jsonl'), 'utf8').trim().split('\n');
  const history = lines
    .map((line) => JSON.parse(line))
    .map((each) => (each.value?.episode ? forge(each, ['value', 'episode'], plannedEpisode) : each));
  const faultOption = /steps\.0\.target\.options/;
  return fuzz(history, faultOption, async (forged, field) => {
    const test = readJson(original, 'test.json');
    // Only the replay of a Docker run takes its faults from the history.
    const isFault = faultOption.test(field);
    Object.assign(test.options, isFault && { backend: 'docker', latencyUs: null });
    const text = forged.map((operation) => `${JSON.stringify(operation)}\n`).join('');
    const folder = storeRun(forge(test, ['ending', 'historySha256'], createHash('sha256').update(text).digest('hex')));
    writeFiles(folder, { 'history.jsonl': text });
    if (isFault) {
      expect((await replay(folder)).stderr, field).toMatch(/FORGED|target/);
    }
    await runInProcess(['check', folder]);
    await runInProcess(['report', folder, '--system', system]);
  });
});

it('so does a forged summary.json, when its issues are opened', async () => {
  const record = readJson(night.folder, 'summary.json');
  await withGitHub(async ({ api, name, token }, issues) => {
    const openIssues = async (document: object) => {
      issues.length = 0;
      writeFiles(runs, { 'sent/summary.json': JSON.stringify(document) });
      const environment = { GITHUB_API_URL: api, GITHUB_REPOSITORY: name, GITHUB_TOKEN: token };
      return (await runInProcess(['nightly', 'issues', join(runs, 'sent')], environment)).status;
    };
    // The schema must keep `subsumed`, by which two failures share an issue.
    const [cause] = record.failures;
    const effect = { ...cause, signature: { ...cause.signature, id: 'effect', symptom: 'effect' } };
    const failures = [forge(cause, ['signature', 'subsumed'], [effect.signature]), effect];
    expect([await openIssues({ ...record, failures }), issues.length]).toEqual([0, 1]);
    expect(issues[0]!.body).not.toContain('**caution:**');
    await openIssues(forge(record, ['failures', '0', 'example'], null));
    expect(issues[0]!.body).toContain('**caution:**');

    await fuzz(record, /^(commit|startedAt|accept)|^failures\.0\.(stat|example\.folder)/, async (forged, field) => {
      const statuses = /^(commit|startedAt|accept)/.test(field) ? [254] : [0, 254];
      expect(statuses, field).toContain(await openIssues(forged));
    });
  });
});

it('so does a forged ledger', async () => {
  const values = withDefaults(nightlyOptions, parseOptions(nightlyOptions, { ...nightly, nightlyDir: runs }));
  const planRetests = async (ledger: object) => {
    writeFiles(runs, { 'ledger.json': JSON.stringify(ledger) });
    const { tests } = await createManifest(
      { options: nightly, defaults: {}, values },
      { interrupt: new Interrupt(), emit: () => {} },
    );
    return tests.filter(({ failure }) => failure).map(({ options }) => options);
  };
  const ledger = readJson(root, 'nights/ledger.json');
  expect(await planRetests(ledger)).not.toEqual([]);
  await fuzz(ledger, /retests\.0\.(system|option|nemesis)|proof\.workload/, async (forged, field) => {
    const planned = await planRetests(forged).catch((error) =>
      error.code === 'bad-ledger' ? [] : Promise.reject(error),
    );
    expect(JSON.stringify(planned), field).not.toContain('FORGED');
  });
});

it('so does a forged nightly folder, when it is merged or resumed', () => {
  const { digest: _, ...unsealed } = night.manifest;
  const stored = { manifest: { ...unsealed, isFinished: false, budgetMs: 1 }, record: night.records[0] };
  return fuzz(
    stored,
    /^manifest\.(id|commit|isFinished|runsPerTest|shard|tests\.0\.options)/,
    async ({ manifest, record }, field) => {
      // A forged test must get its turn, so it has time left and no finished run.
      const isTest = field.startsWith('manifest.tests.0.options');
      rmSync(runs, { recursive: true, force: true });
      writeFiles(runs, {
        'sent/manifest.json': JSON.stringify(isTest ? { ...manifest, budgetMs: 30_000 } : manifest),
        'sent/records.jsonl': isTest ? '' : `${JSON.stringify(record)}\n`,
      });
      // If the folder passed for finished, a new nightly run with the default budget would begin.
      const resumed = await runInProcess(['nightly', '--resume', ...flagsOf({ ...code, nightlyDir: runs })]);
      const merged = await runInProcess(['nightly', 'merge', join(runs, 'sent'), '--nightly-dir', runs]);
      expect([resumed.status, merged.status], `${field}: ${resumed.stderr}${merged.stderr}`).not.toContain(255);
    },
  );
});

it("so does a shard's forged log", async () => {
  const log = {
    run: { path: 'runs/a', files: [['test.json', '']] },
    shard: { manifest: night.manifest, records: night.records },
  };
  const collect = async (documents: object) => {
    rmSync(runs, { recursive: true, force: true });
    const lines = Object.entries(documents).map(
      ([name, document]) => `raft-chaos-${name} ${brotliCompressSync(JSON.stringify(document)).toString('base64')}`,
    );
    const shard = decodeShard(lines.join('\n'), night.manifest.shard, join(runs, 'shard'));
    return mergeShards([shard], withDefaults(nightlyOptions, { nightlyDir: runs }));
  };
  expect((await collect(log)).status).toBe(1);
  await fuzz(log, /^run\.|manifest\.(id|commit)|\.folder$/, (forged) =>
    collect(forged).catch((error) => expect(error).toBeInstanceOf(ChaosError)),
  );
});
