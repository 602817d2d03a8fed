import { expect, it } from 'vitest';
import { ChaosError } from '../../../src/base/errors.ts';
import { nowMs, sleep } from '../../../src/base/ports/clock.ts';
import { withDiskRemedy } from '../../../src/raft/errors.ts';
import { Raft } from '../../../src/raft/index.ts';
import { explainClose } from '../../../src/raft/transport/outage.ts';
import { memoryWorld } from '../../../src/simulator/world/world.ts';
import { bytes, recorder } from '../rafts.ts';

const opening = ['open', 'list', 'lock', 'sync-directory'];

/**
 * A node with frequent snapshots and small segments. Disk calls of the kinds in `failing` fail with
 * `code`.
 */
function setUp(code = 'EMFILE') {
  const failing = new Set<string>();
  const world = memoryWorld(1, {
    disk: { decide: ({ kind }) => ({ delayNs: 1000, error: failing.has(kind) ? code : null }) },
  });
  const host = world.host('n1');
  const ports = { ...host.start(), limits: { segmentBytes: 2048 } };
  const notices: string[] = [];
  const make = () =>
    new Raft(
      {
        peers: { n1: 'n1:7000' },
        self: 'n1',
        path: 'data',
        stateMachine: recorder().machine,
        compaction: { snapshotEvery: 10, keptEntries: 0 },
        onNotice: (_, notice) => void notices.push(notice.code),
        onFailure: (error) => void notices.push(error.code),
      },
      ports,
    );
  return { world, host, clock: ports.clock, failing, notices, make };
}

async function load(raft: Raft): Promise<void> {
  for (let count = 0; count < 50; count++) {
    await raft.broadcast(bytes('x'.repeat(100)));
  }
}

it.each([
  ['EMFILE', 'open'],
  ['ENFILE', 'sync-directory'],
])('a node survives %s in %s, and then completes its segment, snapshot and backup', async (code, kind) => {
  const { world, host, clock, failing, notices, make } = setUp(code);
  const work = async () => {
    const raft = make();
    await raft.start();
    await raft.read();
    failing.add(kind);
    await load(raft);
    const backup = raft.backup('backup');
    await sleep(clock, 20_000);
    expect(notices).toEqual(['no-file-descriptors']);
    failing.clear();
    await backup;
    await sleep(clock, 200);
    expect(notices).toEqual(['no-file-descriptors', 'file-descriptors-free']);
    expect(host.disk.names('data').join()).toMatch(/log-00000002\.wal.*\.snap/);
    await load(raft);
    await raft.stop();
    const again = make();
    await again.start();
    expect(await again.read()).toBe(100);
  };
  await world.clock.drive(work());
});

it.each([...opening, 'read'])('a start waits for a descriptor in %s', async (kind) => {
  const { world, clock, failing, notices, make } = setUp();
  failing.add(kind);
  clock.setTimer(1000, () => failing.clear());
  await world.clock.drive(make().start());
  expect(notices).toEqual(['no-file-descriptors', 'file-descriptors-free']);
});

it('stop does not wait for a descriptor, and ends the calls that do', async () => {
  const { world, clock, failing, notices, make } = setUp();
  const stopWhile = async (raft: Raft, waiting: Promise<unknown>) => {
    const ended = waiting.catch((error: ChaosError) => error.code);
    await sleep(clock, 1010);
    const startMs = nowMs(clock);
    await raft.stop();
    // The backup ends at its next retry, and then the node's own calls do.
    expect(nowMs(clock) - startMs).toBeLessThan(110);
    expect(await ended).toBe('stopped');
  };
  const work = async () => {
    const running = make();
    const starting = make();
    await running.start();
    failing.add('open');
    await load(running);
    await stopWhile(running, running.backup('backup'));
    await stopWhile(starting, starting.start());
    expect(notices).toEqual(['no-file-descriptors', 'no-file-descriptors']);
  };
  await world.clock.drive(work());
});

it('a remedy fits the error code', () => {
  const remedyOf = (code: string) => withDiskRemedy(new ChaosError(code, 'failed')).remedy;
  expect(remedyOf('ENOSPC')).toContain('Free up disk space');
  for (const code of ['EIO', 'EACCES', 'EROFS', 'ENOENT', 'ENOMEM']) {
    expect(remedyOf(code)).not.toContain('room');
  }
  expect(
    explainClose({ isConnected: false, expiredTimeoutMs: null, error: new ChaosError('EMFILE', 'connect') }).remedy,
  ).toContain('ulimit -n');
});
