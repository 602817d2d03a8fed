// @module-tag slow

// LevelDB is a native add-on, so recipes-under-faults.test.ts cannot simulate its recipe.

import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { writeLibraryProgram } from '../node/probe/library-program.ts';
import { createRunner, expectVerdict } from '../settings/scenario.ts';
import { needsDocker } from '../support/needs.ts';
import { createProject } from './recipe-project.ts';

const fields = `program: './kv.mjs', raftLibrary: true, nodes: 3, restart: 'on-failure',
  command: ({ name }) => [name, '3000'],
  environment: () => ({ PEERS: 'n1:7000,n2:7000,n3:7000', DATA: '/data', RAFT_SECRET: 'ab'.repeat(16) }),
  clients: { register: (node) => ({
    read: (key) => node.post('/get', { key }),
    write: (key, value) => node.post('/put', { key, value }),
    cas: (key, from, to) => node.post('/put', { key, from, value: to }),
  }) }`;

it.runIf(await needsDocker())('the recipe kv survives partitions, stops, power cuts and a full disk', async () => {
  const folder = createProject();
  onTestFinished(() => rmSync(folder, { recursive: true }));
  // The image needs only the library, and not this whole repository.
  rmSync(join(folder, 'node_modules/raft-chaos'));
  await writeLibraryProgram(folder);
  writeFileSync(join(folder, 'package.json'), JSON.stringify({ dependencies: { 'classic-level': '*' } }));

  const faults = ['partition', 'kill:signal=term', 'power', 'disk:fault=full'];
  const args = `${faults.map((fault) => `--nemesis ${fault}:every=6:for=2`).join(' ')} --time-limit 30`;
  const { json } = await expectVerdict(createRunner('docker', folder).probe(fields, args), true);
  expect(json.checkers['replicas']?.valid).toBe(true);
});
