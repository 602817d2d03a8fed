import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { loadMeter } from '../../../src/cluster/agent/load.ts';

let proc: string;
beforeEach(() => {
  proc = mkdtempSync(join(tmpdir(), 'raft-chaos-proc-'));
});
afterEach(() => rmSync(proc, { recursive: true }));

/**
 * A line of `/proc/PID/schedstat` in nanoseconds: time running, time waiting for a CPU, and the
 * number of times it was scheduled.
 */
function thread(name: string, waitedMs: number, ranMs = 5): string {
  const directory = join(proc, name);
  mkdirSync(directory, { recursive: true });
  writeFileSync(join(directory, 'schedstat'), `${ranMs * 1e6} ${waitedMs * 1e6} 12\n`);
  return directory;
}

test('measures how long the busiest thread waited for a CPU', () => {
  const threads = [thread('12', 40_000), thread('13', 0, 700)];
  const meter = loadMeter(() => threads);
  expect(meter.takeSample().processorWaitMs).toBeNull();
  thread('12', 43_000);
  thread('13', 800, 710);
  expect(meter.takeSample().processorWaitMs).toBe(800);
  expect(meter.takeSample().processorWaitMs).toBe(0);
});

test('ignores a thread that was busy at startup and has been idle since', () => {
  const started = thread('1', 0, 60_000);
  const workers = Array.from({ length: 300 }, (_, number) => thread(`worker-${number}`, 0, 1));
  const meter = loadMeter(() => [started, ...workers]);
  for (let second = 1; second <= 12; second++) {
    meter.takeSample();
    thread('worker-200', 0, 100 * second);
  }
  thread('worker-200', 700, 1250);
  expect(meter.takeSample().processorWaitMs).toBe(700);
});

test('handles threads that exit, and kernels without statistics', () => {
  const meter = loadMeter(() => [join(proc, 'ended')]);
  meter.takeSample();
  expect(meter.takeSample().processorWaitMs).toBeNull();
});

test('throws nothing when a meter with an open file is garbage collected', () => {
  const program = `
    import { once } from 'node:events';
    import { setImmediate as turn } from 'node:timers/promises';
    import { loadMeter } from '${new URL('../../../src/cluster/agent/load.ts', import.meta.url)}';
    // Its timer would keep the meter alive.
    globalThis.setTimeout = () => ({ unref() {} });
    let listThreads = () => [];
    const weak = new WeakRef(listThreads);
    let meter = loadMeter(listThreads);
    const idle = () => once(process, 'beforeExit');

    meter.takeSample();
    await idle();
    console.log('written:', meter.takeSample().diskWriteMs > 0);
    await idle();
    meter = listThreads = null;
    gc();
    console.log('collected:', weak.deref() === undefined);
    await turn();`;
  const { status, stdout, stderr } = spawnSync(
    process.execPath,
    ['--expose-gc', '--input-type=module', '-e', program],
    {
      encoding: 'utf8',
      env: { ...process.env, TMPDIR: proc },
    },
  );
  expect({ status, stdout, stderr }).toEqual({ status: 0, stdout: 'written: true\ncollected: true\n', stderr: '' });
});

test('measures late timers and slow writes', { tags: 'integration' }, async () => {
  const meter = loadMeter(() => []);
  meter.takeSample();
  await sleep(100);
  const busyUntilMs = performance.now() + 300;
  while (performance.now() < busyUntilMs) {}
  const { timersLateMs, diskWriteMs } = meter.takeSample();
  expect(timersLateMs).toBeGreaterThan(200);
  expect(diskWriteMs).toBeGreaterThan(0);
});
