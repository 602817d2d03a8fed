import { join } from 'node:path';
import { expect, it } from 'vitest';
import { loadSystem } from '../../../src/controller/spec/user-module.ts';
import type { ClusterInfo } from '../../../src/system/cluster-info.ts';
import { isRefused, type TestedNode } from '../../../src/system/tested-node.ts';
import { withDirectory, writeFiles } from '../../cli/command-line.ts';

/** Loads a system from files outside this package, without an installation. */
async function loadFromFiles(files: Readonly<Record<string, string>>, module = 'system.ts') {
  return withDirectory(async (directory) => {
    writeFiles(directory, files);
    return { directory, ...(await loadSystem(join(directory, module))) };
  });
}

const clients = `clients: { register: () => ({ read: async () => null, write: async () => undefined }) }`;

it('loads TypeScript files that import each other, without an installation', async () => {
  const { definition, directory } = await loadFromFiles({
    'system.ts': `
      import { defineSystem } from 'raft-chaos';
      import { checkSetFull } from 'raft-chaos/checker';
      import { port, type Port } from './parts/port.ts';
      import { open } from './parts/client.js';
      const chosen: Port = port;
      export default defineSystem({
        name: typeof checkSetFull === 'function' ? 'store' : 'unknown',
        image: { dockerfile: 'image/Dockerfile', context: { app: './parts' } },
        port: chosen,
        clients: { register: open },
      });`,
    'parts/port.ts': 'export type Port = number; export const port: Port = 1234;',
    'parts/client.ts': `
      import { Refused } from 'raft-chaos';
      export const open = async () => { throw new Refused('not today', 'closed'); };`,
  });
  expect(definition).toMatchObject({
    name: 'store',
    port: 1234,
    image: { dockerfile: join(directory, 'image/Dockerfile'), context: { app: join(directory, 'parts') } },
  });
  const open = async () => definition.clients.register?.({} as TestedNode, {} as ClusterInfo);
  const refusal = await open().catch((error: unknown) => error);
  expect(isRefused(refusal)).toBe(true);
});

it('finds the program of a system by its path from the module', async () => {
  const text = `export default { name: 'shop', program: '../server.ts', port: 80, ${clients} };`;
  const { definition, directory } = await loadFromFiles({ 'test/system.ts': text, 'server.ts': '' }, 'test/system.ts');
  expect(definition).toMatchObject({ program: join(directory, 'server.ts') });
});

it.each([
  ['export default {', /cannot be loaded/],
  ["import 'no-such-driver'; export default {};", /cannot be loaded: .*no-such-driver/],
  ['export const system = {};', /has no default export/],
  ['export default {};', /name is missing/],
  [
    `export default { name: 'a', program: './a.js', port: 80, ${clients} };`,
    /program of .*: there is no file .*a\.js$/,
  ],
])('reports what is wrong with %s', async (text, problem) => {
  await expect(loadFromFiles({ 'system.ts': text })).rejects.toMatchObject({
    name: 'UsageError',
    message: expect.stringMatching(problem),
  });
});
