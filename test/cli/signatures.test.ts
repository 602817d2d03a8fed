import { join } from 'node:path';
import { expect, it } from 'vitest';
import { shrinkPath } from '../../src/api/shrink/shrink.ts';
import { Interrupt } from '../../src/base/interrupt.ts';
import { runInProcess } from '../cli/command-line.ts';
import { parseSummary } from '../runner/many/records.ts';
import { withProgramFiles } from '../support/sim-programs.ts';
import { moduleOf, withService } from '../support/tiny-service.ts';

const files = {
  'package.json': '{ "type": "module" }',
  'server.js': `import { createServer } from 'node:http';
let count = 0;
function flush() { throw new Error('cannot flush ' + count + ' ids'); }
createServer((request, response) => {
  if (++count === 15) setTimeout(flush, 5);
  response.end(String(count % 10));
}).listen(process.env.PORT);`,
  'system.js': `import { defineSystem } from '${new URL('../../dist/bundle/index.js', import.meta.url)}';
export default defineSystem({
  name: 'ids', program: './server.js', port: 3000, nodes: 1,
  clients: { 'unique-ids': (node) => ({ generate: () => node.post('/', {}) }) },
});`,
};

it('two bugs keep their signatures in untraced, stored and shrunk runs', { tags: 'slow' }, async () => {
  await withProgramFiles(files, async (folder) => {
    const system = join(folder, 'system.js');
    const runsDir = join(folder, 'runs');
    const flags = '--backend sim --nemesis none --seeds 2 --seed 1 --time-limit 2 --rate 30 --shrink 0 --json';
    const { stdout } = await runInProcess(['run', '--system', system, '--runs-dir', runsDir, ...flags.split(' ')]);
    const { failures, stored } = parseSummary(stdout);
    const crash = { id: 'crash: Error at server.flush', source: 'server.js:3' };
    const signatures = [{ id: 'duplicated in unique-ids' }, crash];
    expect(failures[0]?.example, stdout).toMatchObject({ signatures });
    expect(
      JSON.parse((await runInProcess(['replay', stored, '--system', system, '--runs-dir', runsDir, '--json'])).stdout)
        .runs,
    ).toMatchObject([{ signatures }]);

    // The duplicate alone needs fewer requests, so its smallest run would have no crash.
    const nightly = flags.replace('--shrink 0', '--budget 10m').replace('--seeds 2', '--seeds 1').split(' ');
    const night = parseSummary(
      (await runInProcess(['nightly', '--system', system, '--nightly-dir', runsDir, ...nightly])).stdout,
    );
    const shrunk = join(night.folder, night.failures[0]!.example!.shrunk![crash.id]!);
    const replayed = await runInProcess(['replay', shrunk, '--system', system, '--runs-dir', runsDir, '--json']);
    expect(JSON.parse(replayed.stdout).runs).toMatchObject([{ signatures }]);
  });
});

it.each([
  ['isBroken', 'not prepared', 'nodes-serve'],
  ['isBroken && count % 2', 'no free connection', 'load'],
])(
  'a failure to recover (%s) is named by its condition and error',
  { tags: 'integration' },
  async (fails, error, condition) => {
    const server = `let count = 0, isBroken = false, tickMs = Date.now();
// A pause breaks it for good.
setInterval(() => { isBroken ||= Date.now() - tickMs > 1000; tickMs = Date.now(); }, 100);
require('node:http').createServer((_, response) => {
  count++;
  if (${fails}) response.writeHead(500).end('${error} for request ' + count);
  else response.end(String(count));
}).listen(process.env.PORT);`;
    await withService(
      { 'server.cjs': server, 'system.ts': moduleOf("kind: 'replicated', survives: ['pause']") },
      async (_, folder) => {
        const flags = '--nemesis pause:at=3:for=2 --time-limit 6 --rate 30 --recovery-timeout 5s --json'.split(' ');
        const paths = ['--system', join(folder, 'system.ts'), '--runs-dir', join(folder, 'runs')];
        const { stdout } = await runInProcess(['run', '--backend', 'sim', '--seed', '1', ...paths, ...flags]);
        expect(JSON.parse(stdout).signatures).toMatchObject([
          { id: `liveness: ${condition}: status 500, "${error} for request #"` },
        ]);
      },
    );
  },
);

it('a failure to recover is named and shrunk by the error that lasts', { tags: 'slow' }, async () => {
  const server = `let count = 0, brokenAtMs = 0, tickMs = Date.now();
setInterval(() => { if (Date.now() - tickMs > 1000) brokenAtMs = Date.now(); tickMs = Date.now(); }, 100);
require('node:http').createServer((_, response) => {
  if (brokenAtMs) response.writeHead(500).end(Date.now() - brokenAtMs < 10000 ? 'reconnecting' : 'gave up');
  else response.end(String(++count));
}).listen(process.env.PORT);`;
  const system = moduleOf("kind: 'replicated', survives: ['pause']");
  await withService({ 'server.cjs': server, 'system.ts': system }, async (_, folder) => {
    const flags = '--nemesis pause:at=1:for=2 --time-limit 4 --rate 30 --recovery-timeout 20s --json'.split(' ');
    const paths = ['--system', join(folder, 'system.ts'), '--runs-dir', join(folder, 'runs')];
    const run = JSON.parse((await runInProcess(['run', '--backend', 'sim', '--seed', '1', ...paths, ...flags])).stdout);
    const signatures = [{ id: 'liveness: nodes-serve: status 500, "gave up"' }];
    expect(run).toMatchObject({ signatures });

    const options = { system: join(folder, 'system.ts'), runsDir: join(folder, 'runs'), budget: 10 };
    const shrunk = await shrinkPath(run.folder, options, { interrupt: new Interrupt(), emit: () => {} });
    expect(shrunk).toMatchObject({ run: { signatures } });
  });
});
