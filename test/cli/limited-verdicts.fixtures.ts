import { join } from 'node:path';
import { probeProgram } from '../settings/scenario.ts';
import { runInProcess, withDirectory, writeFiles } from './command-line.ts';

export const simulated = ['run', '--backend', 'sim', '--seed', '1'];

export function system(fields: string): string {
  return `import { defineSystem } from 'raft-chaos';
export default defineSystem({ ...{
  name: 'probe', program: ${probeProgram}, port: 3000, nodes: 3,
  clients: { 'unique-ids': (node) => ({ generate: () => node.get('/id') }) },
}, ${fields} });`;
}

export function runSystem(fields: string, args = '--nemesis none --time-limit 1') {
  return withDirectory((directory) => {
    writeFiles(directory, { 'system.mjs': system(fields) });
    const paths = ['--system', join(directory, 'system.mjs'), '--runs-dir', join(directory, 'runs')];
    return runInProcess([...simulated, ...paths, ...args.split(' ')]);
  });
}
export const racing = `environment: ({ name }) => (name === 'n2' ? { CRASH: 'at-start' } : {})`;

export const client = (methods: string) => `nodes: 1, clients: { set: (node) => ({
    add: (key, value) => node.get('/add/' + key + '/' + value), read: (key) => node.get('/set/' + key),
    ${methods} }) }`;
