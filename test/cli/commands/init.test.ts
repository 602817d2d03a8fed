import { mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { loadSystem } from '../../../src/controller/spec/user-module.ts';
import { needsProgram } from '../../support/needs.ts';
import { run, withDirectory, writeFiles } from '../command-line.ts';

const packageDirectory = join(import.meta.dirname, '../../..');

it('writes a configuration and a system, and never overwrites files', { tags: 'integration' }, async () => {
  await withDirectory(async (directory) => {
    const first = await run(['init'], {}, directory);
    expect(first).toMatchObject({ status: 0, stderr: '' });
    expect(first.stdout).toContain('wrote system.ts');
    expect(first.stdout).toContain('init --kind service');
    expect(readFileSync(join(directory, 'system.ts'), 'utf8')).toContain("kind: 'replicated'");
    expect(readdirSync(directory).sort()).toEqual(['raft-chaos.config.ts', 'system.ts']);
    writeFileSync(join(directory, 'system.ts'), 'mine');
    const second = await run(['init'], {}, directory);
    expect(second.status).toBe(254);
    expect(second.stderr).toContain('refusing to overwrite raft-chaos.config.ts, system.ts');
    expect(readFileSync(join(directory, 'system.ts'), 'utf8')).toBe('mine');
  });
});

it('writes a service that passes its checks', { tags: 'integration' }, async () => {
  await withDirectory(async (directory) => {
    await run(['init', '--kind', 'service'], {}, directory);
    const { status, stdout, stderr } = await run('run --backend sim --seed 1 --rate 10'.split(' '), {}, directory);
    expect(status, stdout + stderr).toBe(0);
    expect(readFileSync(join(directory, 'runs/latest/test.json'), 'utf8')).toContain('"kind": "service"');
  });
});

const withCompose = it.runIf(needsProgram('docker', 'compose', 'version'));

/** What `init` writes as system.ts in a folder with these files. */
function systemFor(files: Record<string, string>): Promise<string> {
  return withDirectory(async (directory) => {
    writeFiles(directory, files);
    expect(await run(['init'], {}, directory)).toMatchObject({ status: 0 });
    return readFileSync(join(directory, 'system.ts'), 'utf8');
  });
}

const shop = `
services:
  orders: &service
    build: .
    deploy: { replicas: 3 }
    networks: [frontend, backend]
    depends_on: { db: { condition: service_healthy }, migration: { condition: service_completed_successfully } }
    healthcheck: { test: ["CMD", "curl", "-f", "http://localhost:3000/health"] }
  migration: { <<: *service, deploy: { replicas: 1 }, depends_on: [db] }
  db: { image: postgres, networks: [backend], ports: ["5432:5432"] }
  debugger: { image: busybox, profiles: [debug] }
networks: { frontend: {}, backend: {} }
`;

withCompose('generates a system definition from a Compose file', async () => {
  await withDirectory(async (directory) => {
    writeFileSync(join(directory, 'docker-compose.yml'), `name: shop${shop}`);
    expect(await run(['init'], {}, directory)).toMatchObject({ status: 0, stderr: '' });
    mkdirSync(join(directory, 'node_modules'));
    symlinkSync(packageDirectory, join(directory, 'node_modules', 'raft-chaos'));
    const { definition: system } = await loadSystem(join(directory, 'system.ts'));
    expect(system).toMatchObject({
      name: 'shop',
      kind: 'service',
      image: { compose: 'shop', services: ['db', 'orders-1', 'orders-2', 'orders-3'], disposable: false },
      dependencies: { db: { survives: ['kill'] } },
      port: 3000,
    });
    expect(readFileSync(join(directory, 'system.ts'), 'utf8')).toContain("node.get('/health')");
  });
});

withCompose.each([
  ['its name', 'api: { build: . }, db: { build: ./db }', "dependencies: {\n    'db': {},\n  }"],
  [
    'its image',
    'api: { image: shop/redis-api }, store: { image: "bitnami/redis:7" }',
    "dependencies: {\n    'store': {},\n  }",
  ],
  [
    'a URL',
    'api: { build: ., environment: ["MAIL=smtp://me:pw@mail:25"] }, mail: { build: . }',
    "dependencies: {\n    'mail': {},\n  }",
  ],
  [
    'nothing, if all are databases',
    'a: { image: redis }, b: { image: redis }',
    "['a', 'b'], disposable: false },\n\n  // The port",
  ],
])('without depends_on, detects a dependency by %s', async (_by, services, written) => {
  expect(await systemFor({ 'compose.yaml': `services: { ${services} }` })).toContain(written);
});

withCompose.each([
  ['keeps its data in memory', 'image: postgres, tmpfs: /var/lib/postgresql/data'],
  ['has custom settings', 'image: postgres, command: -c fsync=off'],
  ['is not durable by default', 'image: redis'],
])('does not let faults kill a database that %s', async (_why, fields) => {
  const source = await systemFor({ 'compose.yaml': `services: { api: { build: . }, db: { ${fields} } }` });
  expect(source).toContain("'db': {},");
});

const variable = (name: string, fallback: string) => `"\${${name}:-${fallback}}"`;
const api = (fields = '') => `services:\n  api: { image: api, ${fields} }\n`;
const database = 'services: { db: { image: postgres } }';

withCompose.each([
  ['a name in .env', { 'compose.yaml': api(), '.env': 'COMPOSE_PROJECT_NAME=mall' }, "compose: 'mall'"],
  ['a variable as the name', { 'compose.yaml': `name: ${variable('MALL', 'mall')}\n${api()}` }, "compose: 'mall'"],
  ['a variable as the port', { 'compose.yaml': api(`ports: [${variable('MALL_PORT', '81')}]`) }, 'port: 81,'],
  ['a variable as the count', { 'compose.yaml': api(`scale: ${variable('MALLS', '2')}`) }, "['api-1', 'api-2']"],
  ['a service without replicas', { 'compose.yaml': `${api()}  job: { image: job, scale: 0 }` }, "services: ['api']"],
  [
    'the port of the service that it builds',
    { 'compose.yaml': 'services: { web: { build: ., ports: ["81"] }, adminer: { image: adminer, ports: ["82"] } }' },
    'port: 81,',
  ],
  ['an include', { 'compose.yaml': `include: [db.yaml]\n${api()}`, 'db.yaml': database }, "['api', 'db']"],
  ['an override', { 'compose.yaml': api(), 'compose.override.yaml': database }, "['api', 'db']"],
])('reads %s as Compose does', async (_, files, written) => {
  expect(await systemFor(files)).toContain(written);
});

it('says that it needs Compose, and writes nothing', async () => {
  await withDirectory(async (directory) => {
    writeFileSync(join(directory, 'compose.yaml'), api());
    const { status, stderr } = await run(['init'], { PATH: directory }, directory);
    expect([status, stderr]).toEqual([254, expect.stringContaining('needs Docker Compose 2')]);
    expect(readdirSync(directory)).toEqual(['compose.yaml']);
  });
});

withCompose('reports an invalid Compose file, and writes nothing', async () => {
  await withDirectory(async (directory) => {
    writeFileSync(join(directory, 'compose.yaml'), 'services: [');
    const { status, stderr } = await run(['init'], {}, directory);
    expect([status, stderr]).toEqual([254, expect.stringContaining('compose.yaml: ')]);
    expect(readdirSync(directory)).toEqual(['compose.yaml']);
  });
});
