// @module-tag integration

import { join } from 'node:path';
import { expect, it } from 'vitest';
import { simulateRun } from '../../../src/controller/simulation.ts';
import { prepareSystem } from '../../../src/controller/spec/user-module.ts';
import type { SystemDefinition } from '../../../src/system/definition.ts';
import { withProgramFiles } from '../../support/sim-programs.ts';
import { specOf } from '../../support/spec.ts';

/**
 * Responds with its name, the name of the peer that it calls, and whether that peer saw the address
 * which DNS has for this node.
 */
const main = `
  const http = require('http');
  const { NODE_NAME: name, PEER } = process.env;
  http.createServer(async (request, response) => {
    if (request.url === '/peer') return response.end(JSON.stringify([name, request.socket.remoteAddress.replace('::ffff:', '')]));
    try {
      const [peer, seen] = await (await fetch('http://' + PEER + '/peer')).json();
      response.end(JSON.stringify(name + ' ' + peer + ' ' + (seen === (await require('dns').promises.lookup(name)).address)));
    } catch {
      response.writeHead(503).end();
    }
  }).listen(80);`;

it('clients and peers reach the intended node after nodes have swapped addresses', () =>
  withProgramFiles({ 'package.json': '{}', 'main.js': main }, async (folder) => {
    const responses = new Set<string>();
    let id = 0;
    const definition: SystemDefinition = {
      ...{ name: 'who', program: join(folder, 'main.js'), port: 80, nodes: 3 },
      environment: ({ name }, { nodes }) => ({ PEER: nodes[Number(name.slice(1)) % 3]?.host ?? '' }),
      clients: {
        'unique-ids': (node) => ({
          generate: async () => {
            responses.add(`${node.name}: ${await node.get('/')}`);
            return ++id;
          },
        }),
      },
    };
    const system = await prepareSystem(definition, definition.name, null);
    const nemeses = ['restart:addresses=new:every=6:for=1'];
    const options = specOf({ backend: 'sim', system, nemeses, timeLimitMs: 20_000, rate: 10 }, 1);
    const { results } = await simulateRun(options, { system: system.definition });
    expect(results.anomalies).toEqual([]);
    expect(results.faults[0]?.evidence.join()).toContain('instead of');
    expect([...responses].sort()).toEqual(['n1: n1 n2 true', 'n2: n2 n3 true', 'n3: n3 n1 true']);
  }));
