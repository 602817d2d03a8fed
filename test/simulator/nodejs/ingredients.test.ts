// @module-tag integration

import { execFileSync, spawn } from 'node:child_process';
import { on, once } from 'node:events';
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { WebSocket } from 'undici';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { run, runInProcess, writeFiles } from '../../cli/command-line.ts';
import { runSimulated } from '../../support/sim-programs.ts';
import { moduleOf, serverOf, withService } from '../../support/tiny-service.ts';

it('runs a worker that has a port and a readiness check, but never listens', () => {
  const files = {
    'worker.cjs': 'setInterval(() => console.log(process.env.QUEUE_URL), 500);',
    'system.ts': moduleOf(`environment: () => ({ QUEUE_URL: 'redis://cache' }),
      dependencies: { worker: { program: './worker.cjs', port: 1, ready: { node: async () => {} } } }`),
  };
  return withService(files, async (args, folder) => {
    expect(await runInProcess(args)).toMatchObject({ status: 0 });
    expect(readFileSync(join(folder, 'runs/latest/nodes/worker/stdout.log'), 'utf8')).toContain('redis://cache');
  });
});

it('stops at a breakpoint in TypeScript, and shows its variables', { tags: 'slow' }, () => {
  const typed = serverOf(`interface Order {
      id: number;
    }
    function extra(id: number) {
      const order: Order = { id };
      return order.id;
    }`);
  return withService({ 'typed.ts': typed, 'system.ts': moduleOf("program: './typed.ts'") }, async (args) => {
    const cli = join(import.meta.dirname, '../../../dist/cli/main.js');
    const child = spawn(process.execPath, ['--inspect-brk=127.0.0.1:0', cli, ...args]);
    try {
      const socket = new WebSocket(/ws:\S+/.exec(String(await once(child.stderr, 'data')))?.[0] ?? '');
      const send = (method: string, params = {}) => socket.send(JSON.stringify({ id: 1, method, params }));
      await once(socket, 'open');
      send('Debugger.enable');
      send('Debugger.setBreakpointByUrl', { urlRegex: 'typed\\.ts$', lineNumber: 5 });
      send('Runtime.runIfWaitingForDebugger');
      for await (const [{ data }] of on(socket, 'message', { signal: AbortSignal.timeout(100_000) })) {
        const { method, params, result } = JSON.parse(data);
        if (result?.result !== undefined) {
          return expect(result.result.value).toBe(1);
        }
        if (method !== 'Debugger.paused') {
          continue;
        }
        const [{ callFrameId }] = params.callFrames;
        if (params.hitBreakpoints?.length) {
          send('Debugger.evaluateOnCallFrame', { callFrameId, expression: 'order.id' });
        } else {
          send('Debugger.resume');
        }
      }
    } finally {
      child.kill('SIGKILL');
    }
  });
});

describe('published packages', { tags: 'slow' }, () => {
  let folder = '';
  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), 'raft-chaos-test-'));
    cpSync(join(import.meta.dirname, 'programs/packages'), folder, { recursive: true });
    execFileSync('npm', ['install', '--ignore-scripts', '--no-audit', '--no-engine-strict'], { cwd: folder });
  }, 600_000);
  afterAll(() => rmSync(folder, { recursive: true, force: true }));

  it('a service with Sentry, prom-client, pino and add-ons passes a swarm, and replays in a new process', async () => {
    writeFiles(folder, { 'system.ts': moduleOf("program: './service.mjs', nodes: 2") });
    const args =
      'run --system ./system.ts --backend sim --seed 1 --time-limit 4 --rate 10 --nemesis kill:every=2:for=0.5'.split(
        ' ',
      );
    for (const command of [[...args, '--seeds', '3'], args, ['replay', 'runs/latest', '--system', './system.ts']]) {
      const { status, stdout, stderr } = await run(command, {}, folder);
      expect(status, stdout + stderr).toBe(0);
    }
    expect(readFileSync(join(folder, 'runs/latest/nodes/n1/stdout.log'), 'utf8')).toMatch(/INFO.*hashed/);
  }, 600_000);

  it.each(['hashes.mjs', 'images.mjs', 'logs.mjs'])(
    '%s repeats itself, and prints what it does on Node.js',
    async (name) => {
      const options = { exitsWhenIdle: true, addOns: ['@napi-rs/image'] };
      const lines = await runSimulated({ n1: join(folder, name) }, options);
      expect(lines.at(-1), lines.join('\n')).toContain('status 0');
      expect(await runSimulated({ n1: join(folder, name) }, options)).toEqual(lines);
      expect(existsSync(join(folder, 'output'))).toBe(false);
      const real = execFileSync(process.execPath, [name], { cwd: folder, encoding: 'utf8' });
      rmSync(join(folder, 'output'), { recursive: true, force: true });
      expect(lines.join('\n').match(/> .*/g) ?? []).toEqual(real.match(/> .*/g));
    },
  );
});
