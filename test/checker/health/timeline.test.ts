import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { checkProgress } from '../../../src/checker/health/progress.ts';
import type { Results } from '../../../src/checker/verdict.ts';
import { run } from '../../cli/command-line.ts';
import { scaled, testSeed } from '../../support/scale.ts';
import { moduleOf, withService } from '../../support/tiny-service.ts';
import { NemesisScript } from '../nemesis-script.ts';

it('a fault that touched nothing excuses no outage, wherever it falls', async () => {
  const second = fc.integer({ min: 0, max: 10 });
  const property = fc.property(second, second, fc.boolean(), (a, b, leavesQuorum) => {
    const script = new NemesisScript().success();
    for (let now = 0; now <= 10; now++) {
      script.at(now).client('broadcast', 'fail', 'n1');
      if (now === Math.min(a, b)) {
        script.start('disk-1', { effective: false, leavesQuorum, reach: { hit: ['n1'], nodeCount: 3 } });
      }
      if (now === Math.max(a, b)) {
        const value = { fault: 'disk-1', unnoticed: true };
        script.beginStop('disk-1').record({ process: 'nemesis', type: 'info', f: 'stop-disk', value });
      }
    }
    expect(checkProgress(script.history).valid).toBe(false);
  });
  await fc.assert(property, { seed: testSeed(), numRuns: scaled(100) });
});

/** Uses neither its disk nor its peers, and fails every third request from 4 s to 6 s. */
const flakyServer = `
let count = 0;
require('node:http').createServer((_, response) => {
  const isFlaky = process.uptime() > 4 && process.uptime() < 6;
  response.statusCode = ++count % 3 === 0 && isFlaky ? 500 : 200;
  response.end(JSON.stringify(process.env.NODE_NAME + '-' + count));
}).listen(process.env.PORT);`;

/** No full disk refuses this call, and `eio` does not apply to it. */
const listFiles = "setInterval(() => require('node:fs').readdirSync('/data'), 100);";

it.each([
  ['an idle disk', '', ['disk:fault=slow', 'partition', 'network:fault=loss']],
  ['a disk in use', listFiles, ['disk:fault=full', 'disk:fault=eio', 'action:fault=none']],
])(
  'faults without effect never make a failing service valid: %s',
  { tags: 'integration' },
  async (_, prelude, kinds) => {
    const seconds = fc.integer({ min: 1, max: 3 });
    const fault = (kind: string) =>
      fc
        .tuple(fc.constantFrom('n1', 'n2'), seconds, seconds)
        .map(([node, at, duration]) => `${kind}:nodes=${node}:at=${at}:for=${duration}`);

    const files = {
      'server.cjs': prelude + flakyServer,
      'system.ts': moduleOf('nodes: 2, actions: { nothing: async () => {} }'),
    };
    const property = fc.property(fc.tuple(...kinds.map(fault)), (faults) =>
      withService(files, async (_, folder) => {
        const paths = ['--system', join(folder, 'system.ts'), '--runs-dir', folder];
        const options = `--backend sim --seed 1 --rate 20 --time-limit 8 --nemesis ${faults.join(',')}`;
        await run(['run', ...options.split(' '), ...paths]);

        const results: Results = JSON.parse(readFileSync(join(folder, 'latest/results.json'), 'utf8'));
        expect(results.faults.map(({ unnoticed, action }) => unnoticed || action !== undefined)).toEqual(
          kinds.map(() => true),
        );
        expect(results.checkers['errors']?.valid).toBe(false);
      }),
    );
    await fc.assert(property, { seed: testSeed(), numRuns: scaled(1), endOnFailure: true });
  },
);
