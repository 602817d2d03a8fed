import { readFileSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { probeProgram } from '../settings/scenario.ts';
import { run, runHere, start, withDirectory, writeFiles } from './command-line.ts';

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
    const where = ['--system', join(directory, 'system.mjs'), '--runs-dir', join(directory, 'runs')];
    return runHere([...simulated, ...where, ...args.split(' ')]);
  });
}

describe('a run that a signal stops', () => {
  it('is unknown, in its output, its files and a later check', () =>
    withDirectory(async (runs) => {
      const running = start([...simulated, '--nodes', '3', '--time-limit', '1h', '--rate', '10', '--runs-dir', runs]);
      await running.saying('running');
      running.kill('SIGTERM');
      const { status, stdout } = await running.finished;
      expect([status, stdout]).toEqual([2, expect.stringMatching(/^UNKNOWN/)]);
      expect(readFileSync(join(runs, 'latest/results.json'), 'utf8')).toContain('stopped by a signal');
      const checked = await runHere(['check', join(runs, 'latest'), '--json']);
      expect([checked.status, checked.stdout]).toEqual([2, expect.stringContaining('stopped by a signal')]);
    }));
});

describe('a crash during the first start', () => {
  it('is a finding if the other nodes start', async () => {
    const racing = `environment: ({ name }) => (name === 'n2' ? { CRASH: 'at-start' } : {})`;
    const { status, stdout } = await runSystem(racing);
    expect([status, stdout]).toEqual([1, expect.stringMatching(/node-crash.*n2 lost a race/)]);
    expect((await runSystem(racing, '--seeds 2 --shrink 0')).status).toBe(1);
  });

  it('is bad usage if no node starts', async () => {
    const { status, stderr } = await runSystem(`environment: () => ({ CRASH: 'at-start' })`);
    expect([status, stderr]).toEqual([254, expect.stringContaining('lost a race')]);
  });
});

it('points runs/latest at the run if the package of the program is not the current folder', () =>
  withDirectory(async (directory) => {
    writeFiles(directory, { 'system.mjs': system('') });
    const args = [...simulated, '--system', './system.mjs', '--nemesis', 'none', '--time-limit', '1', '--json'];
    const { folder } = JSON.parse((await run(args, {}, directory)).stdout);
    expect(realpathSync(join(directory, 'runs/latest'))).toBe(realpathSync(folder));
  }));
