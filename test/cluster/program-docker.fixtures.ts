import { mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect } from 'vitest';
import { DockerCluster } from '../../src/cluster/docker/docker-cluster.ts';
import { defineSystem } from '../../src/system/define-system.ts';
import { writeFiles } from '../cli/command-line.ts';
import { log, newRunId } from './docker-support.ts';

/** Stores a number. Node.js alone runs neither the `enum` nor the import without an extension. */
const program = `
  import { existsSync, readFileSync, writeFileSync } from 'node:fs';
  import { createServer } from 'node:http';
  import { Place } from './place';
  import { facts } from '@lib/facts';
  const { PORT, NODE_NAME, NODES = '' } = process.env;
  const read = (): number => (existsSync(Place.File) ? Number(readFileSync(Place.File, 'utf8')) : 0);
  const server = createServer(async ({ url }, response) => {
    if (url === '/facts') return response.end(JSON.stringify(facts));
    if (url === '/add') writeFileSync(Place.File, String(read() + 1));
    const others = url === '/others' ? NODES.split(',').filter((name) => name !== NODE_NAME) : [];
    const numbers = await Promise.all(others.map(async (name) => (await fetch(\`http://\${name}:\${PORT}/\`)).json()));
    response.end(JSON.stringify(url === '/others' ? { numbers, words: process.argv.slice(2), folder: process.cwd() } : read()));
  });
  // Programs do this to tell whether they are run or imported.
  if (require.main === module) server.listen(PORT);`;
const directory = mkdtempSync(join(tmpdir(), 'raft-chaos-test-'));

export const system = defineSystem({
  name: 'numbers',
  program: join(directory, 'packages/numbers/src/server.ts'),
  command: ({ name }) => ['--name', name],
  port: 8080,
  clients: { register: () => ({ read: async () => null, write: async () => undefined }) },
});
export const cluster = new DockerCluster({ runId: newRunId(), nodes: ['n1', 'n2', 'n3'], seed: 1 }, { log, system });

export function setUp(): void {
  beforeAll(async () => {
    writeFiles(directory, {
      'packages/numbers/package.json': '{ "dependencies": { "place": "*" } }',
      'packages/numbers/src/server.ts': program,
      'packages/numbers/src/place.ts': "export { Place } from 'place';",
      'packages/place/package.json': '{ "main": "place.ts" }',
      'packages/place/place.ts': "export enum Place { File = '/data/number' }",
      'tsconfig.json': JSON.stringify({
        compilerOptions: { experimentalDecorators: true, paths: { '@lib/*': ['./packages/lib/*'] } },
      }),
      'packages/numbers/tsconfig.json': '{ "extends": "../../tsconfig.json" }',
      'packages/lib/package.json': '{}',
      'packages/lib/facts.ts': `export const facts: unknown[] = [];
        class Order { @((_: object, name: string) => void facts.push(name)) key!: string }
        facts.push(new Error().stack);`,
      'node_modules/other/package.json': '{}',
    });
    symlinkSync('../packages/place', join(directory, 'node_modules/place'));
    expect(await cluster.start()).toMatchObject({ systemVersion: expect.stringMatching(/^on Node\.js v\d+/) });
  }, 120_000);
  afterAll(async () => {
    await cluster.stop();
    rmSync(directory, { recursive: true });
  });
}
