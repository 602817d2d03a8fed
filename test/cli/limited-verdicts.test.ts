// @module-tag integration

import { readFileSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { runChaos } from '../../src/api/index.ts';
import { getWorkload } from '../../src/workload/workloads.ts';
import { probeProgram } from '../settings/scenario.ts';
import { serverOf, withService } from '../support/tiny-service.ts';
import { run, runInProcess, start, withDirectory, writeFiles } from './command-line.ts';

const simulated = ['run', '--backend', 'sim', '--seed', '1'];

function system(fields: string): string {
  return `import { defineSystem } from 'raft-chaos';
export default defineSystem({ ...{
  name: 'probe', program: ${probeProgram}, port: 3000, nodes: 3,
  clients: { 'unique-ids': (node) => ({ generate: () => node.get('/id') }) },
}, ${fields} });`;
}

function runSystem(fields: string, args = '--nemesis none --time-limit 1') {
  return withDirectory((directory) => {
    writeFiles(directory, { 'system.mjs': system(fields) });
    const paths = ['--system', join(directory, 'system.mjs'), '--runs-dir', join(directory, 'runs')];
    return runInProcess([...simulated, ...paths, ...args.split(' ')]);
  });
}
const racing = `environment: ({ name }) => (name === 'n2' ? { CRASH: 'at-start' } : {})`;

const client = (methods: string) => `nodes: 1, clients: { set: (node) => ({
    add: (key, value) => node.get('/add/' + key + '/' + value), read: (key) => node.get('/set/' + key),
    ${methods} }) }`;

describe('a run that a signal stops', () => {
  it('is unknown, in its output, its files and a later check', () =>
    withDirectory(async (runs) => {
      const running = start([...simulated, '--nodes', '3', '--time-limit', '1h', '--rate', '10', '--runs-dir', runs]);
      await running.waitForStderr('running');
      running.kill('SIGTERM');
      const { status, stdout } = await running.finished;
      expect([status, stdout]).toEqual([2, expect.stringMatching(/^UNKNOWN/)]);
      expect(readFileSync(join(runs, 'latest/results.json'), 'utf8')).toContain('stopped by a signal');
      const checked = await runInProcess(['check', join(runs, 'latest'), '--json']);
      expect([checked.status, checked.stdout]).toEqual([2, expect.stringContaining('stopped by a signal')]);
    }));
});

describe('a crash during the first start', () => {
  it('is an anomaly if the other nodes start', async () => {
    const { status, stdout } = await runSystem(racing);
    expect([status, stdout]).toEqual([1, expect.stringMatching(/node-crash.*n2 lost a race/)]);
  });

  it('is bad usage if no node starts', async () => {
    const { status, stderr } = await runSystem(`environment: () => ({ CRASH: 'at-start' })`);
    expect([status, stderr]).toEqual([254, expect.stringContaining('lost a race')]);
  });

  it('is an anomaly in a swarm too', { tags: 'slow' }, async () => {
    expect((await runSystem(racing, '--seeds 2 --shrink 0')).status).toBe(1);
  });
});

it('names the node whose readiness check never settles', async () => {
  const { stderr } = await runSystem('nodes: 1, ready: { node: () => new Promise(() => {}), nodeTimeoutMs: 2000 }');
  expect(stderr).toMatch(/n1 runs, but is not ready after 2 s: no response yet/);
});

it('does not blame the system for a bug that `ready.node` shows only after a restart', async () => {
  const hook = "async (_, { secrets }) => (secrets.has('key') ? unsael() : secrets.set('key', ''))";
  const { status, stderr } = await runSystem(`nodes: 1, ready: { node: ${hook} }`, '--nemesis kill:at=1:for=1');
  expect([status, stderr]).toEqual([254, expect.stringContaining('bug in `ready.node` on n1: ReferenceError: unsael')]);
});

it('names an undefined environment variable', async () => {
  const { status, stderr } = await runSystem("environment: () => ({ A: 'a', B: undefined })");
  expect([status, stderr]).toEqual([254, expect.stringContaining('found undefined for B')]);
});

describe('a bug in a client', () => {
  it.each([
    ['add: (key) => nod.get(key)', /nod is not defined \(system.mjs:7\)/],
    ['read: (key) => node.gett(key)', /bug in read: TypeError: node.gett is not a function \(system.mjs:7\)/],
    ['read: undefined', /bug in read: .*read is not a function/],
  ])('is bad usage, and names its line: %s', async (methods, message) => {
    const { status, stderr } = await runSystem(client(methods));
    expect([status, stderr]).toEqual([254, expect.stringMatching(message)]);
  });

  it.each([
    ['process.exit(0)', 2, /a client called process.exit at \S+system.mjs:7:/],
    ["void Promise.reject(new Error('floating'))", 254, /a client failed at \S+system.mjs:7:.*floating/],
  ])('that crashes the simulated clients names its line: %s', async (code, expected, message) => {
    const { status, stderr } = await runSystem(client(`add: async () => ${code}`));
    expect([status, stderr]).toEqual([expected, expect.stringMatching(message)]);
  });

  it('is not blamed on the system if it shows only later', async () => {
    const late = `add: (key, value) => (value > 9 ? node.gett(key) : node.get('/add/' + key + '/' + value))`;
    const { status, stderr } = await runSystem(`${client(late)}, guarantees: () => ({ set: 'eventual' })`);
    expect([status, stderr]).toEqual([254, expect.stringContaining('node.gett is not a function')]);
  });

  it('is bad usage in a swarm too', { tags: 'slow' }, async () => {
    expect((await runSystem(client('add: (key) => nod.get(key)'), '--seeds 2')).status).toBe(254);
  });
});

describe('a swarm', () => {
  it('counts warnings that differ in numbers as one, and says that `kind` is not declared', async () => {
    const server = serverOf("console.log('checksum mismatch', Math.random()); const extra = () => 0;");
    const { stdout, stderr } = await withService({ 'server.cjs': server }, (args) => run([...args, '--seeds', '2']));
    expect(stdout.replaceAll(/\s+/g, ' ')).toMatch(/checksum mismatch .*ignorePatterns\) \(2 runs/);
    expect(stdout + stderr).toContain('tested as a service');
  });

  it('shows the warnings of its runs', { tags: 'slow' }, async () => {
    const fields = `environment: () => ({ CRASH: 'once' }), restart: 'on-failure'`;
    const { status, stdout } = await runSystem(fields, '--seeds 2 --nemesis none --rate 30 --time-limit 5');
    expect([status, stdout]).toEqual([0, expect.stringMatching(/warning: +nodes crashed/)]);
  });
});

it('gives concurrent calls of runChaos their own workloads, whatever their names', () =>
  withDirectory(async (runsDir) => {
    const verdict = async (valid: boolean) => {
      const checkers = { mine: () => ({ valid, reason: `always ${valid}`, anomalies: [] }) };
      const workload = { ...getWorkload('unique-ids'), name: 'mine', client: 'unique-ids', checkers };
      return (await runChaos({ backend: 'sim', nodes: 3, timeLimit: 1, nemesis: 'none', workload, runsDir })).valid;
    };
    expect(await Promise.all([verdict(false), verdict(true)])).toEqual([false, true]);
  }));

it.each(['module.exports', 'exports.default'])('simulates a system that CommonJS exports as %s', (target) =>
  withDirectory(async (directory) => {
    const source = system('').replace(/^import (.*) from (.*);/, 'const $1 = require($2);');
    writeFiles(directory, { 'system.cjs': source.replace('export default', `${target} =`) });
    const paths = ['--system', join(directory, 'system.cjs'), '--runs-dir', directory];
    const { status, stderr } = await runInProcess([...simulated, ...paths, '--nemesis', 'none', '--time-limit', '1']);
    expect(status, stderr).toBe(0);
  }),
);

it('gives up on a queue that never removes its elements', { tags: 'slow' }, async () => {
  const fields = `nodes: 1, guarantees: () => ({ queue: 'at-least-once' }), clients: { queue: (node) => {
    return { enqueue: () => node.get('/id'), dequeue: () => node.get('/id').then(() => 1) } } }`;
  const { status, stdout } = await runSystem(fields, '--workload queue --nemesis none --time-limit 1 --rate 20');
  expect([status, stdout]).toEqual([2, expect.stringContaining('the queue was not drained')]);
  expect(Number(/enqueued before \((\d+)\)/.exec(stdout)?.[1])).toBeLessThan(2000);
});

it('points runs/latest at the run if the package of the program is not the current folder', { tags: 'slow' }, () =>
  withDirectory(async (directory) => {
    writeFiles(directory, { 'system.mjs': system('') });
    const args = [...simulated, '--system', './system.mjs', '--nemesis', 'none', '--time-limit', '1', '--json'];
    const { folder } = JSON.parse((await run(args, {}, directory)).stdout);
    expect(realpathSync(join(directory, 'runs/latest'))).toBe(realpathSync(folder));
    const { startedAt } = JSON.parse(readFileSync(join(folder, 'test.json'), 'utf8'));
    expect(Math.abs(Date.now() - Date.parse(startedAt))).toBeLessThan(600_000);
  }),
);
