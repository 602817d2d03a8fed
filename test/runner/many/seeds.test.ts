import { join } from 'node:path';
import { afterEach, expect, it, vi } from 'vitest';
import { Interrupt } from '../../../src/base/interrupt.ts';
import { resolveLatest } from '../../../src/base/real/latest-run.ts';
import { EventQueue } from '../../../src/runner/many/seeds.ts';
import { runInProcess } from '../../cli/command-line.ts';
import { withService } from '../../support/tiny-service.ts';
import { parseSummary, readJson, readRecords } from './records.ts';

afterEach(() => void vi.unstubAllEnvs());

it('reports runs in the order of their seeds, although the second ends first', () => {
  const messages: unknown[] = [];
  const queue = new EventQueue({
    interrupt: new Interrupt(),
    emit: (event) => messages.push('message' in event && event.message),
  });
  const log = (index: number, message: string) => queue.add(index, { type: 'log', message });
  log(1, 'second');
  queue.end(1);
  log(2, 'third');
  log(0, 'first');
  expect(messages).toEqual(['first']);
  queue.end(0);
  expect(messages).toEqual(['first', 'second', 'third']);
});

it('stops at a failure, and leaves runs/latest at it', { tags: 'integration' }, () =>
  withService(
    { 'server.cjs': "require('node:http').createServer((_, r) => r.end('1')).listen(process.env.PORT);" },
    async (args, project) => {
      const { status, stdout } = await runInProcess([...args, '--seeds', '1000', '--shrink', '0', '--json']);
      expect([status, readRecords(parseSummary(stdout).folder).length < 100]).toEqual([1, true]);
      expect(readJson(resolveLatest(join(project, 'runs/latest')), 'test.json').options.seed).toBe(1);
    },
  ),
);

it('refuses --parallel for a single run', async () => {
  const { stderr } = await runInProcess(['run', '--backend', 'docker', '--parallel', '2']);
  expect(stderr).toContain('--parallel requires --seeds');
});

it("does not apply the environment's pool size to a simulation", async () => {
  vi.stubEnv('RAFT_CHAOS_PARALLEL', '2');
  // `--shrink` is refused after the backend has been accepted, and saves the run.
  const { stderr } = await runInProcess(['run', '--backend', 'sim', '--shrink', '1s']);
  expect(stderr).toContain('--shrink requires');
});
