import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { parseStat } from '../../../src/cluster/agent/process-stat.ts';
import { nodeProcesses } from '../../../src/cluster/agent/processes.ts';

/** Uses a directory with the same files as `/proc`, to test the behaviour of other kernels. */
describe('process discovery by the agent', () => {
  let proc: string;
  beforeEach(() => {
    proc = mkdtempSync(join(tmpdir(), 'raft-chaos-proc-'));
    add(1, { mount: 'agent' });
    symlinkSync('1', join(proc, 'self'));
    writeFileSync(join(proc, 'uptime'), '1.0 1.0');
  });
  afterEach(() => rmSync(proc, { recursive: true }));

  interface Shown {
    readonly state?: string;
    readonly parent?: number;
    readonly started?: number;
    readonly mount?: string;
    readonly wchan?: string;
  }
  function add(pid: number, { state = 'S', parent = 0, started = pid, mount = 'node', wchan = 'ep_poll' }: Shown) {
    const directory = join(proc, String(pid));
    mkdirSync(join(directory, 'ns'), { recursive: true });
    mkdirSync(join(directory, 'task', String(pid)), { recursive: true });
    const fields = [state, parent, ...new Array<number>(17).fill(0), started, 0];
    writeFileSync(join(directory, 'stat'), `${pid} (a (strange) name) ${fields.join(' ')}\n`);
    writeFileSync(join(directory, 'wchan'), wchan);
    for (const [kind, name] of Object.entries({ mnt: mount, net: mount === 'sidecar' ? 'none' : 'pod' })) {
      rmSync(join(directory, 'ns', kind), { force: true });
      symlinkSync(`${kind}:[${name}]`, join(directory, 'ns', kind));
    }
  }

  it('identifies the node as the first process of its container', () => {
    add(30, { started: 900 });
    add(40, { started: 500 });
    add(41, { parent: 40, started: 100 });
    add(50, { mount: 'agent', started: 1 });
    add(51, { mount: 'sidecar', started: 1 });
    add(60, { state: 'Z', started: 2 });
    expect(nodeProcesses(proc).inspect()).toEqual({ pid: 40, paused: false, detail: 'S (sleeping)' });
  });

  it('finds no node among the agent and dead processes', async () => {
    add(40, { state: 'Z' });
    expect(nodeProcesses(proc).inspect()).toBeNull();
    expect(await nodeProcesses(proc, () => undefined).signal('SIGSTOP')).toBe(0);
  });

  it('lists the threads of the node, but not those of the agent', () => {
    add(40, {});
    mkdirSync(join(proc, '40/task/44'));
    add(50, { mount: 'agent' });
    expect(nodeProcesses(proc).threads()).toEqual([join(proc, '40/task/40'), join(proc, '40/task/44')]);
  });

  it.each([
    ['T', 'do_signal_stop', 'T (stopped)'],
    ['T', '0', 'T (stopped)'],
    ['D', '__refrigerator', 'frozen: D (disk sleep)'],
    ['D', 'do_signal_stop', 'frozen: D (disk sleep)'],
    ['D', 'futex_do_wait', 'frozen: D (disk sleep)'],
    ['D', 'hrtimer_nanosleep', 'frozen: D (disk sleep)'],
    ['S', 'do_freezer_trap', 'frozen: S (sleeping)'],
  ])('reports state %s in %s as paused if no cgroup is mounted', (state, wchan, detail) => {
    add(40, { state, wchan });
    expect(nodeProcesses(proc).inspect()).toEqual({ pid: 40, paused: true, detail });
  });

  it.each([
    ['R', '0', 'R (running)'],
    ['S', '0', 'S (sleeping)'],
    ['S', 'futex_do_wait', 'S (sleeping)'],
    ['D', 'jbd2_log_wait_commit', 'D (disk sleep)'],
    ['t', 'ptrace_stop', 't (tracing stop)'],
  ])('reports state %s in %s as not paused', (state, wchan, detail) => {
    add(40, { state, wchan });
    expect(nodeProcesses(proc).inspect()).toEqual({ pid: 40, paused: false, detail });
  });

  it.each([
    ['freezer/freezer.state', 'FROZEN\n', true],
    ['freezer/freezer.state', 'FREEZING\n', false],
    ['freezer/freezer.state', 'THAWED\n', false],
    ['cgroup.events', 'populated 1\nfrozen 1\n', true],
    ['cgroup.events', 'populated 1\nfrozen 0\n', false],
  ])('believes %s with %j, wherever the process sleeps', (file, text, paused) => {
    const path = join(proc, '40/root/sys/fs/cgroup', file);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text);
    for (const wchan of ['ptrace_stop', '__refrigerator', '0']) {
      add(40, { state: 'D', wchan });
      expect(nodeProcesses(proc).inspect()).toMatchObject({ paused });
    }
  });

  it('also signals newly forked processes, and waits for all that are not frozen', async () => {
    add(40, {});
    add(41, { parent: 40, state: 'D', wchan: '__refrigerator' });
    const signalled: number[] = [];
    const count = await nodeProcesses(proc, (pid) => {
      signalled.push(pid);
      if (pid === 40) {
        add(42, { parent: 40 });
      }
      if (pid !== 41) {
        add(pid, { state: 'T' });
      }
    }).signal('SIGSTOP');
    expect(signalled).toEqual([40, 41, 42]);
    expect(count).toBe(3);
  });
});

describe('parsing `/proc/PID/stat`', () => {
  it('handles any process name', () => {
    const text = `7 (a) S) b ( ) T 3 ${new Array(17).fill(0).join(' ')} 4711 0`;
    expect(parseStat(text)).toEqual({ state: 'T', parent: 3, startedTicks: '4711' });
    expect(parseStat('')).toBeNull();
  });
});
