// @module-tag integration

import { mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { DockerCluster } from '../../../src/cluster/docker/docker-cluster.ts';
import { defineSystem } from '../../../src/system/define-system.ts';
import { TestedNode } from '../../../src/system/tested-node.ts';
import { run, withDirectory, writeFiles } from '../../cli/command-line.ts';
import { needsDocker } from '../../support/needs.ts';
import { moduleOf, withService } from '../../support/tiny-service.ts';
import { expectOutputOfFailedStart } from '../restart-output.ts';
import { log, newRunId } from './support.ts';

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

const system = defineSystem({
  name: 'numbers',
  program: join(directory, 'packages/numbers/src/server.ts'),
  command: ({ name }) => ['--name', name],
  port: 8080,
  clients: { register: () => ({ read: async () => null, write: async () => undefined }) },
});
const cluster = new DockerCluster({ runId: newRunId(), nodes: ['n1', 'n2', 'n3'], seed: 1 }, { log, system });

describe.skipIf(!(await needsDocker()))('an unmodified Node.js program in Docker', () => {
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
    expect(await cluster.start()).toMatchObject({
      systemVersion: expect.stringContaining(`on Node.js ${process.version.split('.')[0]}.`),
    });
  });
  afterAll(async () => {
    await cluster.stop();
    rmSync(directory, { recursive: true });
  });

  it('finds its packages, its arguments and the other nodes', async () => {
    expect(await new TestedNode('n2', cluster, 30_000).get('/others')).toEqual({
      numbers: [0, 0],
      words: ['--name', 'n2'],
      folder: '/app/packages/numbers',
    });
  });

  it('is compiled with its tsconfig.json, and its stacks have the lines of the source', async () => {
    const facts = await new TestedNode('n2', cluster, 30_000).get('/facts');
    expect(facts).toEqual(['key', expect.stringContaining('/app/packages/lib/facts.ts:3:')]);
  });

  it('keeps its files in /data when it is killed', async () => {
    const node = new TestedNode('n1', cluster, 30_000);
    expect(await node.get('/add')).toBe(1);
    await cluster.kill('n1');
    await expect(node.get('/')).rejects.toThrow(/n1 is not running/);
    await cluster.restart('n1');
    await expect.poll(() => node.get('/').catch(() => null)).toBe(1);
  });

  it('on the wrong port is reported after the startup timeout', { tags: 'slow' }, async () => {
    const wrong = { ...system, environment: () => ({ PORT: '4000' }), ready: { nodeTimeoutMs: 3000 } };
    const other = new DockerCluster({ runId: newRunId(), nodes: ['n1'], seed: 1 }, { log, system: wrong });
    await expect(other.start()).rejects.toThrow(/after 3 s.* port 8080, only on 4000: .*correct `port`/);
    await other.stop();
  });
});

it.runIf(await needsDocker())('refuses the add-ons of another platform, but only those that the program needs', () =>
  withDirectory(async (folder) => {
    const machO = Buffer.alloc(4096, 'cffaedfe', 'hex');
    const hasOptional = (name: string) => JSON.stringify({ name, optionalDependencies: { darwin: '*' } });
    writeFiles(folder, {
      'package.json': JSON.stringify({
        dependencies: { lazy: '*', 'per-platform': '*', 'with-fallback': '*' },
        peerDependencies: { peer: '*' },
        devDependencies: { bundler: '*' },
      }),
      'server.js': '',
      'node_modules/lazy/package.json': '{ "name": "lazy" }',
      'node_modules/lazy/build/Release/lazy.node': machO,
      'node_modules/per-platform/package.json': hasOptional('per-platform'),
      'node_modules/per-platform/index.js': 'require(process.platform);',
      'node_modules/with-fallback/package.json': hasOptional('with-fallback'),
      'node_modules/with-fallback/index.js': 'try { require(process.platform); } catch {}',
      'node_modules/peer/package.json': '{ "name": "peer" }',
      'node_modules/peer/index.node': machO,
      'node_modules/darwin/index.node': machO,
      'node_modules/bundler/index.node': machO,
    });
    const withAddOns = { ...system, program: join(folder, 'server.js') };
    const refused = new DockerCluster({ runId: newRunId(), nodes: ['n1'], seed: 1 }, { log, system: withAddOns });
    const error = await refused.start().catch((thrown) => thrown);
    await refused.stop();
    expect(error).toMatchObject({ code: 'bad-system', remedy: expect.stringContaining('dockerfile') });
    expect(error.message.match(/(?<=add-on of )\S+/g)).toEqual(['lazy', 'per-platform', 'peer']);
  }),
);

it.runIf(await needsDocker())(
  'calls an image function once, and lets it block as a compiler does',
  { tags: 'slow' },
  () => {
    const fields = `program: undefined, command: () => ['node', '/server.cjs'], environment: () => ({ PORT: '80' }),
    image: () => (execSync('sleep 25; echo built >> builds', { cwd: import.meta.dirname }), { files: { '/server.cjs': './server.cjs' } })`;
    const files = { 'system.ts': moduleOf(fields, "import { execSync } from 'node:child_process';") };
    return withService(files, async (args, folder) => {
      const inDocker = args.with(args.indexOf('sim'), 'docker');
      const { status, stdout, stderr } = await run(inDocker, { RAFT_CHAOS_YIELD_TIMEOUT: '1' });
      expect(status, stdout + stderr).toBe(0);
      expect(readFileSync(join(folder, 'builds'), 'utf8')).toBe('built\n');
    });
  },
);

it.runIf(await needsDocker())('explains a failed start by its own output', () => expectOutputOfFailedStart('docker'));
