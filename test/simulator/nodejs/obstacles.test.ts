import { expect, it } from 'vitest';
import { findWorkingProgram } from '../../../src/simulator/nodejs/modules/probes.ts';
import { runInProcess } from '../../cli/command-line.ts';
import { moduleOf, serverOf, withService } from '../../support/tiny-service.ts';

/**
 * Runs a service that executes `startup` from its second line on, and `request` for each request.
 */
function runService(startup: string, request = '', files = {}, flags: readonly string[] = []) {
  const server = serverOf(`const cp = require('child_process');\n${startup}\nfunction extra(n) { ${request} }`);
  return withService({ 'server.cjs': server, ...files }, (args) => runInProcess([...args, ...flags]));
}

const probe = "try { cp.execSync('git rev-parse HEAD'); } catch {}";
const probeWarning = /`git` failed as if it were not installed\s+\(called at server.cjs:2:\d+\)/;

it.each([
  ['/usr/bin/ffmpeg -version', undefined],
  ['git rev-parse HEAD 2>/dev/null || echo unknown', undefined],
  ['getconf GNU_LIBC_VERSION 2>&1 || true; ldd --version 2>&1 || true', undefined],
  ['( cat /var/lib/dbus/machine-id /etc/machine-id 2> /dev/null || hostname ) | head -n 1 || :', undefined],
  ['sh -c "command -v git"', undefined],
  ['ffmpeg -v error -i a.mp4 b.webm', 'ffmpeg'],
  ['node --version && npx prisma migrate deploy', 'npx'],
  ['git config user.name me', 'git'],
  ['git log > /data/log', 'git'],
  ['grep key /data/keys', 'grep'],
])('distinguishes probes from work: %s', (line, program) => expect(findWorkingProgram(line, [])).toBe(program));

it('lists a probe in the verdict of a run', { tags: 'integration' }, async () => {
  expect(await runService(probe)).toMatchObject({ status: 0, stdout: expect.stringMatching(probeWarning) });
});

it('warns that hooks on require do not run', { tags: 'integration' }, async () => {
  expect((await runService("require('module').prototype.require = () => {};")).stdout).toContain('hooks on `require`');
});

it.each([
  [
    'work at startup whose failure is ignored',
    "try { cp.execSync('npx prisma migrate deploy'); } catch {}",
    '',
    '`npx`',
  ],
  ['work in one request whose failure is ignored', '', "if (n === 9) cp.exec('sendmail me', () => {})", '`sendmail`'],
  ['a probe in every request', '', probe, '`git`'],
  ['a probe whose failure ends a request', '', "if (n === 9) cp.spawn('git', ['--version'])", '`git`'],
  ['a required probe', "try { cp.execSync('gs -v'); } catch (e) { console.error(e); process.exit(1); }", '', '`gs`'],
  ['a probe with its own error', "if (cp.spawnSync('gs', ['-v']).error) throw new Error('install it');", '', '`gs`'],
  ['a fork whose failure is ignored', "try { cp.fork('./job.js'); } catch {}", '', 'child_process.fork'],
])('gives no verdict for %s', { tags: 'integration' }, async (_, startup, request, name) => {
  const { status, stderr } = await runService(startup, request);
  expect(stderr).toContain(`${name} is not simulated (called at server.cjs:`);
  expect(status).toBe(254);
});

it('still reports the crash of a service that has probed', async () => {
  const { stdout } = await runService(probe, "if (n === 9) throw new Error('bug')", {}, ['--recovery-timeout', '1']);
  expect(stdout).toMatch(/^INVALID.*node-crash/s);
});

it('does not blame a logged probe for a failed restart', { tags: 'integration' }, async () => {
  const startup = `const fs = require('fs'), isRestart = fs.existsSync('/data/lock');
    fs.writeFileSync('/data/lock', '');
    try { cp.execSync('git --version'); } catch (error) { console.error(error); }
    if (isRestart) process.exit(1);`;
  const files = { 'system.ts': moduleOf("restart: 'on-failure'") };
  const { stdout } = await runService(startup, 'if (n === 9) process.exit(1)', files, ['--recovery-timeout', '9']);
  expect(stdout).toMatch(/^INVALID/);
});

it('lists the obstacles of all programs at once', { tags: 'integration' }, async () => {
  const startup = `try { require('./optional.node'); } catch {}
    new (require('./lib/node_modules/orm'))().prepare('SELECT 1').get();
    new (require('worker_threads').Worker)('./job.js').on('message', () => {});
    cp.execSync('convert a.png b.jpg').toString().trim();
    setTimeout(() => require('dgram').createSocket('udp4').bind(), 100);`;
  const { status, stderr } = await runService(startup, '', {
    'optional.node': '',
    'lib/node_modules/better-sqlite3/binding.node': '',
    'lib/node_modules/orm/index.js': `try { module.exports = require('better-sqlite3/binding.node').Database; }
      catch (cause) { throw new Error('no driver', { cause }); }`,
    'mail.cjs': "require('cluster').fork();",
    'system.ts':
      moduleOf(`nodes: 2, addOns: ['better-sqlite3'], dependencies: { mail: { program: './mail.cjs', port: 25 } },
      environment: () => ({ NODE_PATH: '/lib', LD_PRELOAD: 'a.so' })`),
  });
  for (const item of [
    /\d\. mail: cluster.fork .* mail.cjs:1:.*\n.*raise `nodes`/,
    /n1, n2: environment: .* NODE_PATH=/,
    /n1, n2: environment: .* LD_PRELOAD=/,
    /\d\. n., n.: the add-on better-sqlite3 .* by orm at server.cjs:3:.*\n.*node-sqlite3-wasm/,
    /\d\. n., n.: worker_threads.Worker .* server.cjs:4:.*\n.*--backend docker/,
    /\d\. n., n.: the child process `convert` .* server.cjs:5:.*\n.*optionalCommands/,
    /\d\. n., n.: dgram.createSocket .* server.cjs:6:.*\n.*UDP/,
    /may not need them:\n +- the add-on optional .* server.cjs:2:.*\n.*addOns: \['optional'\]/,
  ]) {
    expect(stderr).toMatch(item);
  }
  expect(status).toBe(254);
});

it('lists a probe in the verdict of a swarm', { tags: 'slow' }, async () => {
  expect((await runService(probe, '', {}, ['--seeds', '3'])).stdout).toMatch(probeWarning);
});
