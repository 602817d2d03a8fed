import { describe, expect, it } from 'vitest';
import { ChaosError } from '../../../src/base/errors.ts';
import { sleep, toPromise } from '../../../src/base/ports/clock.ts';
import { seededRandom } from '../../../src/base/random.ts';
import type { DiskFaults, NodeCrash } from '../../../src/cluster/cluster.ts';
import { createDiskFaults } from '../../../src/cluster/sim/disk-faults.ts';
import { SimNode } from '../../../src/cluster/sim/sim-node.ts';
import { raft } from '../../../src/node/raft.ts';
import { type HostPorts, type MemoryHost, memoryWorld } from '../../../src/simulator/world/world.ts';
import { emptySecrets } from '../../../src/system/cluster-info.ts';
import { Obstacles } from '../../../src/system/obstacles.ts';

const eio = { kind: 'error', code: 'EIO', ratio: 1, operations: ['fdatasync'] } as const;
const slow = { kind: 'slow', operations: ['fdatasync'], extra: { kind: 'constant', ns: 500e6 } } as const;

/** A cluster of one node, which writes to its log when it becomes leader. */
function singleNodeCluster() {
  const world = memoryWorld(5);
  const machine = world.host('n1');
  const ports: HostPorts[] = [];
  const host: MemoryHost = {
    ...machine,
    start: (uncaught) => {
      const onPorts = machine.start(uncaught);
      ports.push(onPorts);
      return onPorts;
    },
  };
  const plan = {
    id: 'c',
    seed: 1,
    nodes: [{ name: 'n1', host: 'n1' }],
    dependencies: [],
    options: {},
    secrets: emptySecrets(),
  };
  const crashes: NodeCrash[] = [];
  const node = new SimNode(
    { node: 'n1', system: raft, plan: () => plan, random: seededRandom(5), clock: world.clock, isSupervised: false },
    host,
    {
      traceTime: null,
      monitor: null,
      onRareState: null,
      onFaultsChanged: () => undefined,
      warn: () => undefined,
      obstacles: new Obstacles(() => undefined),
      onUnsupported: () => false,
      onCrash: (crash) => crashes.push(crash),
      onShutdown: () => undefined,
    },
  );
  const disks: DiskFaults = createDiskFaults(() => node);
  const drive = <T>(scenario: () => Promise<T>): Promise<T> => world.clock.drive(scenario());
  const advance = (ms: number): Promise<void> => sleep(world.clock, ms);
  /** Starts the node, waits until it leads and has written, and kills it. */
  const runOnce = async (): Promise<void> => {
    await node.start();
    await advance(2000);
    node.stop('killed');
  };
  const starts = (): Promise<void> => node.start().catch(() => undefined);
  return { world, ports, node, disks, host, crashes, drive, advance, runOnce, starts };
}

describe('a node that exits because of a failed disk call', () => {
  it('does not count as a crash, even after the fault, and is restarted', async () => {
    const { node, disks, crashes, drive, advance } = singleNodeCluster();
    await drive(async () => {
      await node.start();
      await disks.impair('slow', 'n1', slow);
      await disks.impair('fault', 'n1', eio);
      await advance(700);
      await disks.heal('fault');
      await disks.heal('slow');
      expect(node.state).toBe('running');
      await advance(2000);
    });
    expect([...node.output.all.texts()].join('')).toContain('EIO');
    expect([crashes, node.state, node.startCount]).toEqual([[], 'running', 2]);
  });

  it('does not count as a crash if it was paused at that time', async () => {
    const { node, disks, host, crashes, drive, advance } = singleNodeCluster();
    await drive(async () => {
      await node.start();
      await disks.impair('slow', 'n1', slow);
      await disks.impair('fault', 'n1', eio);
      await advance(700);
      host.pause();
      await advance(2000);
      await disks.heal('fault');
      await disks.heal('slow');
      host.resume();
      await advance(2000);
    });
    expect([crashes, node.state, node.startCount]).toEqual([[], 'running', 2]);
  });

  it('stays dead while its disk is still faulty', async () => {
    const { node, disks, crashes, drive, advance } = singleNodeCluster();
    await drive(async () => {
      await node.start();
      await disks.impair('fault', 'n1', eio);
      await advance(3000);
    });
    expect([crashes, node.state, node.startCount]).toEqual([[], 'dead', 1]);
  });
});

describe('a node that gives up a clean shutdown', () => {
  it('does not count as a crash if a fault has slowed its disk', async () => {
    const { world, node, disks, crashes, drive, advance } = singleNodeCluster();
    await drive(async () => {
      await node.start();
      await disks.impair('slow', 'n1', { ...slow, extra: { kind: 'constant', ns: 60e9 } });
      await advance(2000);
      await world.clock.promise<void>((resolve) => node.terminate(resolve));
    });
    expect([crashes, node.exitReason]).toEqual([[], 'exited with 1']);
    expect(node.output.tail).toContain('disk');
  });

  it('counts as a crash if its disk is healthy', async () => {
    const { node, crashes, drive } = singleNodeCluster();
    await drive(async () => {
      await node.start();
      node.terminate(() => {});
      node.exitWithError(new ChaosError('hanging-disk', 'not from the disk'));
    });
    expect(crashes).toHaveLength(1);
  });
});

describe('a disk fault only excuses its own effects:', () => {
  it.each([
    ['full', { kind: 'full' }, 'EIO'],
    ['full', { kind: 'full' }, 'ENOSPC'],
    ['errors', eio, 'ENOSPC'],
    ['errors', eio, 'EIO'],
  ] as const)('%s, not an unrelated error (%j, %s)', async (_name, impairment, code) => {
    const { node, disks, crashes, drive } = singleNodeCluster();
    await drive(async () => {
      await node.start();
      await disks.impair('fault', 'n1', impairment);
      node.exitWithError(new ChaosError(code, 'not from the disk'));
    });
    expect(crashes).toHaveLength(1);
  });

  it('a disk error does not excuse a corrupt log', async () => {
    const { node, disks, host, crashes, drive, runOnce, starts } = singleNodeCluster();
    await drive(async () => {
      await runOnce();
      host.disk.flipBit('data/log-00000001.wal', 20, 0);
      await disks.impair('fault', 'n1', { ...eio, operations: ['truncate'], ratio: 0 });
      await starts();
    });
    expect(node.output.tail).toContain('offset');
    expect(crashes.map(({ output }) => output)).toEqual([expect.stringContaining('cannot start')]);
  });
});

describe('a flipped bit', () => {
  it('explains a corruption error at that offset', async () => {
    const { disks, node, crashes, drive, runOnce, starts } = singleNodeCluster();
    await drive(async () => {
      await runOnce();
      expect(await disks.flipBit('rot', 'n1', 0.5, 1)).not.toBeNull();
      await starts();
    });
    expect([crashes, node.state]).toEqual([[], 'dead']);
  });

  it('explains the error even if it was flipped back after reading', async () => {
    const { disks, host, node, crashes, drive, runOnce, advance, starts } = singleNodeCluster();
    await drive(async () => {
      await runOnce();
      await disks.flipBit('rot', 'n1', 0.5, 1);
      // The process is paused while it reads the log, which is the last of six reads of a second
      // each.
      await disks.impair('slow', 'n1', { ...slow, operations: ['read'], extra: { kind: 'constant', ns: 1e9 } });
      const starting = starts();
      await advance(5500);
      host.pause();
      await advance(1000);
      await disks.heal('rot');
      await disks.heal('slow');
      host.resume();
      await starting;
      await advance(2000);
    });
    expect([...node.output.all.texts()].join('')).toContain('offset');
    expect([crashes, node.state, node.startCount]).toEqual([[], 'running', 3]);
  });

  it('does not explain other corruption', async () => {
    const { disks, host, crashes, drive, runOnce, starts } = singleNodeCluster();
    await drive(async () => {
      await runOnce();
      await disks.flipBit('rot', 'n1', 0.9, 1);
      host.disk.flipBit('data/log-00000001.wal', 20, 0);
      await starts();
    });
    expect(crashes).toHaveLength(1);
  });

  it('does not explain errors at other offsets, or failed calls', async () => {
    for (const error of [
      new ChaosError('corrupt-log', 'data/log-00000001.wal has a bad record before good ones (offset 999999)'),
      new ChaosError('corrupt-log', 'data/other.log has a bad record before good ones (offset 0)'),
      new ChaosError('EIO', 'read data/log-00000001.wal: EIO'),
    ]) {
      const { disks, node, crashes, drive, runOnce } = singleNodeCluster();
      await drive(async () => {
        await runOnce();
        const started = node.start();
        await disks.flipBit('rot', 'n1', 0.5, 1);
        node.exitWithError(error);
        await disks.heal('rot');
        void started.catch(() => undefined);
      });
      expect(crashes, error.message).toHaveLength(1);
    }
  });

  it('explains nothing if it was flipped back before the start', async () => {
    const { disks, host, crashes, drive, runOnce, starts } = singleNodeCluster();
    await drive(async () => {
      await runOnce();
      await disks.flipBit('rot', 'n1', 0.5, 1);
      await disks.heal('rot');
      host.disk.flipBit('data/log-00000001.wal', 20, 0);
      await starts();
    });
    expect(crashes).toHaveLength(1);
  });
});

describe('an uncaught exception', () => {
  const bug = (): never => {
    throw new TypeError('a bug');
  };

  it.each(['a timer', 'a timer that was due while it was paused', 'a callback of the disk', 'a listener'])(
    'in %s crashes the node, and is reported as a crash with its message',
    async (where) => {
      const { world, ports, node, host, crashes, drive, advance } = singleNodeCluster();
      await drive(async () => {
        await node.start();
        const [{ clock, disk, network }] = ports as [HostPorts];
        if (where === 'a callback of the disk') {
          disk.list('.', bug);
        } else if (where === 'a listener') {
          network.listen({ host: 'n1', port: 5 }, bug, () => {});
        } else {
          clock.setTimer(10, bug);
        }
        if (where.includes('paused')) {
          host.pause();
          await advance(20);
          host.resume();
        }
        await advance(20);
        world.network.host('n2').connect({ host: 'n1', port: 5 }, { opened() {}, received() {}, closed() {} });
        await advance(20);
      });
      expect(node).toMatchObject({ state: 'dead', exitReason: 'exited with 1' });
      expect(crashes).toEqual([
        {
          node: 'n1',
          cause: 'itself',
          exitCode: 1,
          stack: 'TypeError at exits.test.bug',
          output: expect.stringMatching(/uncaught TypeError: a bug$/),
        },
      ]);
    },
  );

  it('in a handler of the client API also crashes the node', async () => {
    const { world, node, crashes, drive } = singleNodeCluster();
    const { requestClient, clock } = world.host('client').start();
    await drive(async () => {
      await node.start();
      const request = { method: 'GET', path: 5 as never } as const;
      const call = toPromise(clock, (done) => requestClient.call({ host: 'n1', port: 8000 }, request, 1000, done));
      await expect(call).rejects.toMatchObject({ code: 'connection-lost' });
    });
    // The node's log has the stack trace. It contains paths of this machine, so it must not be in
    // the history.
    expect(node.output.tail).toMatch(/stopped: client API: .*split.*\n\s+at /);
    expect(crashes.map(({ output }) => output)).toEqual([expect.stringMatching(/stopped: client API: .*split.*$/)]);
  });

  it('is ignored after the node has exited', async () => {
    const { ports, node, crashes, drive, advance } = singleNodeCluster();
    await drive(async () => {
      await node.start();
      ports[0]?.clock.setTimer(10, () => {
        node.exitWithError(new Error('of another cause'));
        bug();
      });
      await advance(20);
    });
    expect([crashes.length, [...node.output.all.texts()].join('')]).toEqual([1, expect.not.stringContaining('a bug')]);
  });

  it('is a failure of the harness if an invariant of the simulation is broken', async () => {
    const { world, ports, node, drive, advance } = singleNodeCluster();
    const failing = drive(async () => {
      await node.start();
      ports[0]?.clock.setTimer(10, () => world.clock.schedule(0.5, () => {}));
      await advance(20);
    });
    await expect(failing).rejects.toThrow('delayNs must be an integer');
  });

  it('in a client is a failure of the harness', async () => {
    const { world, drive, advance } = singleNodeCluster();
    world.host('client').start().clock.setTimer(10, bug);
    await expect(drive(() => advance(20))).rejects.toThrow('a bug');
  });
});
