import { readdirSync, rmSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, it } from 'vitest';
import type { ChaosError } from '../../src/base/errors.ts';
import { sleep, toPromise } from '../../src/base/ports/clock.ts';
import type { DiskFile } from '../../src/base/ports/disk.ts';
import { Raft, type RaftConfig, recoverCluster } from '../../src/raft/index.ts';
import { backUp } from '../../src/raft/recovery.ts';
import { memoryWorld } from '../../src/simulator/world/world.ts';
import { stride } from '../support/scale.ts';
import { bytes, configs, newDirectory, recorder, started } from './rafts.ts';

type Files = ReadonlyMap<string, Uint8Array>;

const alone = { peers: { n1: 'n1:7000' }, self: 'n1' };
const target = { from: 'backup', path: 'new', self: 'n1', address: 'n1:7000' };
const manifest = 'backup-manifest';
const log = 'log-00000001.wal';

/** A backup with a snapshot and entries after it. */
let backup: Files;

beforeAll(async () => {
  const world = memoryWorld(1);
  const host = world.host('n1');
  const ports = host.start();
  const compaction = { snapshotEvery: 10, keptEntries: 0 };
  const raft = new Raft({ ...alone, path: 'data', stateMachine: recorder().machine, compaction }, ports);
  const work = async () => {
    await raft.start();
    while (!raft.status().snapshotIndex) {
      await raft.broadcast(bytes('m'));
    }
    await sleep(ports.clock, 100);
    await raft.broadcast(bytes('last'));
    await raft.backup('backup');
  };
  await world.clock.drive(work());
  backup = new Map(host.disk.names('backup').map((name) => [name, host.disk.content(`backup/${name}`)!]));
  expect([...backup.keys()]).toEqual([manifest, 'boot', log, expect.stringMatching(/\.snap$/)]);
});

/**
 * Runs `use` on a disk that has only these files, in `backup`. Returns its error, if any, and the
 * names in the root afterwards.
 */
async function attempt(files: Files, use: (ports: ReturnType<Host['start']>) => Promise<unknown>) {
  const world = memoryWorld(1);
  const host = world.host('n1');
  const ports = host.start();
  const { clock, disk } = ports;
  const work = async () => {
    await toPromise<void>(clock, (done) => disk.makeDirectory('backup', done));
    for (const [name, content] of files) {
      const file = await toPromise<DiskFile>(clock, (done) => disk.open(`backup/${name}`, done));
      await toPromise<void>(clock, (done) => file.write(0, content, done));
    }
    await use(ports);
    return null;
  };
  const error = await world.clock.drive(work().catch((thrown: ChaosError) => thrown));
  return { error, names: host.disk.names('/') };
}

type Host = ReturnType<ReturnType<typeof memoryWorld>['host']>;

async function expectRefusal(name: string, content: Uint8Array | null): Promise<void> {
  const files = content === null ? without(name) : new Map([...backup, [name, content]]);
  const { error, names } = await attempt(files, (ports) => recoverCluster(target, ports));
  expect([error?.code, error?.message.split(' ')[0], names]).toEqual(['corrupt-backup', `backup/${name}`, ['backup']]);
}

function without(...names: string[]): Files {
  return new Map([...backup].filter(([name]) => !names.includes(name)));
}

describe('recoverCluster', () => {
  it('accepts an intact backup', async () => {
    const outcome = await attempt(backup, (ports) => recoverCluster(target, ports));
    expect(outcome).toEqual({ error: null, names: ['backup', 'new'] });
  });

  it('rejects every file at every shorter length, names it, and writes nothing', { tags: 'integration' }, async () => {
    for (const [name, content] of backup) {
      for (let length = 0; length < content.length; length++) {
        await expectRefusal(name, content.subarray(0, length));
      }
    }
  });

  it('rejects a flipped bit in every byte', { tags: 'integration' }, async () => {
    for (const [name, content] of backup) {
      for (let bit = 0; bit < 8 * content.length; bit += stride(7)) {
        await expectRefusal(name, content.with(bit >> 3, (content[bit >> 3] ?? 0) ^ (1 << (bit & 7))));
      }
    }
  });

  it('rejects missing, extended and stray files', async () => {
    for (const [name, content] of backup) {
      await expectRefusal(name, null);
      await expectRefusal(name, Uint8Array.from([...content, 0]));
    }
    for (const name of ['log-00000002.wal', 'snapshot-99.snap', 'notes.txt']) {
      await expectRefusal(name, bytes('x'));
    }
  });

  it('rejects the directory of a node whose log was truncated or deleted, and writes nothing', {
    tags: 'integration',
  }, async () => {
    const [config] = (await configs(1)) as [RaftConfig];
    const [raft] = (await started([config])) as [Raft];
    await raft.broadcast(bytes('acknowledged'));
    await raft.stop();
    const parent = newDirectory();
    const recover = () => recoverCluster({ ...target, from: config.path, path: join(parent, 'new') });
    truncateSync(join(config.path, log), 512);
    await expect(recover()).rejects.toThrow(`${log} has lost at least`);
    rmSync(join(config.path, log));
    await expect(recover()).rejects.toThrow(`${log} is missing`);
    rmSync(join(config.path, 'durable'));
    await expect(recover()).rejects.toThrow('but no log');
    expect(readdirSync(parent)).toEqual([]);
  });
});

describe('a backup', () => {
  it('that is corrupt cannot be copied into a valid one', async () => {
    const files = new Map([...backup, [log, (backup.get(log) as Uint8Array).subarray(0, -1)]]);
    const outcome = await attempt(files, (ports) => backUp({ from: 'backup', path: 'new' }, ports));
    expect(outcome).toMatchObject({ error: { code: 'corrupt-backup' }, names: ['backup'] });
  });

  it('starts no node, whichever of its files are left', async () => {
    const names = [...backup.keys()];
    for (let subset = 0; subset < 2 ** names.length - 1; subset++) {
      const files = without(...names.filter((_, at) => subset & (1 << at)));
      const { error } = await attempt(files, (ports) => new Raft({ ...alone, path: 'backup' }, ports).start());
      expect(error?.code, [...files.keys()].join()).toMatch(/^(wrong-directory|corrupt-boot)$/);
    }
  });

  it('is not written into its source, nor mixed with another one, nor changed by a node', {
    tags: 'integration',
  }, async () => {
    const [config] = (await configs(1)) as [RaftConfig];
    const [raft] = (await started([config])) as [Raft];
    await raft.broadcast(bytes('one'));
    await expect(raft.backup(join(config.path, 'inside'))).rejects.toThrow('is inside');
    const path = join(newDirectory(), 'same');
    const outcomes = await Promise.allSettled([
      raft.backup(path),
      raft.backup(path),
      backUp({ from: config.path, path }),
    ]);
    expect(outcomes.filter(({ status }) => status === 'fulfilled')).toHaveLength(1);
    const before = readdirSync(path);
    await expect(started([{ ...config, path }])).rejects.toThrow('is a backup');
    expect(readdirSync(path)).toEqual(before);
    await expect(recoverCluster({ ...target, from: path, path: join(path, 'new') })).rejects.toThrow('is inside');
    expect(await recoverCluster({ ...target, from: path, path: newDirectory() })).toMatchObject({ lastIndex: 2 });
  });
});
