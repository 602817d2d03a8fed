import { expect } from 'vitest';
import { ByteWriter } from '../../../src/base/bytes.ts';
import { sleep, toPromise } from '../../../src/base/ports/clock.ts';
import type { Entry } from '../../../src/raft/protocol/messages.ts';
import { backUp, type RecoveryDeps, recoverCluster } from '../../../src/raft/recovery.ts';
import { SessionResults } from '../../../src/raft/session-results.ts';
import { readBoot } from '../../../src/raft/storage/boot-record.ts';
import { Directory } from '../../../src/raft/storage/directory.ts';
import { readMark } from '../../../src/raft/storage/durable-mark.ts';
import { logFile, writePreamble } from '../../../src/raft/storage/file-format.ts';
import { FileStorage, readStored } from '../../../src/raft/storage/file-storage.ts';
import { readIdentity } from '../../../src/raft/storage/identity.ts';
import { SnapshotFiles } from '../../../src/raft/storage/snapshot-files.ts';
import { at, type Nodes, scenario } from '../nodes.ts';
import { bytes, recorder } from '../rafts.ts';
import { expectGolden, type NamedBytes, readGolden } from './golden.ts';
import { entries, logId, members, result, snapshot } from './samples.ts';

const goldenDirectory = `directory-${logFile.version}`;
const goldenBackup = `backup-${logFile.version}`;
const owner = { id: 'n1', clusterId: 'raft' };
/** Peers compare this checksum of the members' names, so each start must compute the same. */
const foundersId = 2_525_574_026;
const cluster = { logId, foundersId, leaseGrantMs: 300 };
const peer = { directoryId: 64, start: { count: 4, id: 65 } };
/** It takes a first, a middle and a last fragment, and fills a segment. */
const longText = 'x'.repeat(1100);
const long: Entry = { kind: 'message', term: 3, payload: bytes(longText), stamp: null };

/** Runs `use` on a directory of n1, which must not be running. */
async function onDisk<T>(nodes: Nodes, path: string, use: (directory: Directory, ports: RecoveryDeps) => Promise<T>) {
  const host = nodes.world.host('n1');
  const ports = host.start();
  const value = await use(new Directory(ports.clock, ports.disk, path), ports);
  host.crash();
  return value;
}

async function readFiles(directory: Directory): Promise<NamedBytes> {
  const names = (await directory.listDataFiles()).sort();
  return Object.fromEntries(await Promise.all(names.map(async (name) => [name, await directory.read(name)])));
}

function writeFiles(nodes: Nodes, path: string, files: NamedBytes): Promise<void> {
  return onDisk(nodes, path, async (directory) => {
    await directory.mkdir();
    for (const [name, content] of Object.entries(files)) {
      await directory.replace(name, content);
    }
  });
}

/** Uses the storage without a node, so that the bytes depend on no election or random number. */
function writeDirectory(nodes: Nodes, data: Uint8Array): Promise<void> {
  return onDisk(nodes, 'data', async ({ path }, { clock, disk }) => {
    const storage = new FileStorage(clock, disk, path, { segmentBytes: 1500, snapshotChunkBytes: 128 });
    let lastId = 0;
    await toPromise(clock, (done) => storage.claim(owner, members, { integer: () => ++lastId }, done));
    await toPromise<void>(clock, (done) => storage.saveCluster({ ...cluster, peers: new Map([['n2', peer]]) }, done));
    await toPromise(clock, (done) => storage.open({ onDurable: () => {}, onFailure: () => {} }, done));
    await toPromise<void>(clock, (done) => storage.receiveSnapshot({ snapshot, offset: 0, data, last: true }, done));
    const writes = [
      { term: 2, votedFor: null, restartAfter: snapshot, entries: [...entries, entries[0]] },
      { truncateFrom: snapshot.index + entries.length + 1, entries: [long] },
      { term: 4 },
      { term: 5 },
    ];
    for (const [index, write] of writes.entries()) {
      storage.append({
        write: index + 1,
        term: 3,
        votedFor: 'n2',
        restartAfter: null,
        truncateFrom: null,
        entries: [],
        ...write,
      });
      await sleep(clock, 1000);
    }
    await toPromise<void>(clock, (done) => storage.close(done));
  });
}

async function expectStateAndResults(nodes: Nodes): Promise<void> {
  const { machine, texts } = recorder();
  const raft = await nodes.start('n1', at('n1'), { stateMachine: machine });
  const retry = (sequence: number) => raft.apply(bytes('retry'), { stamp: { session: 7, sequence, acknowledged: 1 } });
  expect(await retry(2)).toStrictEqual({ position: 11, result });
  await expect(retry(3)).rejects.toMatchObject({ code: 'result-unknown', position: 12 });
  expect([await raft.read(), texts[0], texts.at(-1)]).toEqual([16, 'state', longText]);
  await nodes.stop('n1');
}

scenario('writes the golden directory', async (nodes) => {
  const results = new SessionResults();
  results.sessions = snapshot.sessions;
  results.add(11, result);
  results.add(12, new Error('not plain data'));
  await writeDirectory(nodes, results.snapshot(bytes('["state"]')) as Uint8Array);
  expectGolden(goldenDirectory, await onDisk(nodes, 'data', readFiles));
});

scenario('reads the golden directory, and starts on it', async (nodes) => {
  await writeFiles(nodes, 'data', readGolden(goldenDirectory));
  await onDisk(nodes, 'data', async (directory) => {
    expect(await readStored(directory, new SnapshotFiles(directory, 128))).toMatchObject({
      snapshot,
      entries: [...entries, long],
      replay: { image: { term: 5, votedFor: 'n2' } },
    });
    expect(await readBoot(directory)).toEqual({
      owner,
      count: 1,
      initialMembers: members,
      directoryId: 0x1_0000_0002,
      peerDirectoryIds: new Map([['n2', peer.directoryId]]),
    });
    expect(await readIdentity(directory)).toEqual({
      ...cluster,
      count: 1,
      incarnationIds: [0x3_0000_0004],
      peerIncarnations: new Map([['n2', peer.start]]),
    });
    expect(await readMark(directory)).toEqual({
      segment: 2,
      offset: (await directory.read('log-00000002.wal'))?.length,
    });
  });
  await expectStateAndResults(nodes);
  expect(await onDisk(nodes, 'data', readIdentity)).toMatchObject({ count: 2, foundersId, leaseGrantMs: 0 });
});

scenario('writes the golden backup', async (nodes) => {
  await writeFiles(nodes, 'data', readGolden(goldenDirectory));
  await onDisk(nodes, 'backup', ({ path }, ports) => backUp({ from: 'data', path }, ports));
  expectGolden(goldenBackup, await onDisk(nodes, 'backup', readFiles));
});

scenario('recovers a cluster from the golden backup', async (nodes) => {
  await writeFiles(nodes, 'backup', readGolden(goldenBackup));
  await onDisk(nodes, 'data', ({ path }, ports) =>
    recoverCluster({ from: 'backup', path, self: 'n1', address: 'n1:7000' }, ports),
  );
  await expectStateAndResults(nodes);
});

const refusal = { code: 'wrong-version', remedy: expect.stringMatching(/^Keep /) };

scenario('leaves a directory of another version as it is', async (nodes) => {
  const boot = new ByteWriter();
  writePreamble(boot, { magic: 'RAFTBOOT', version: 2 });
  const files = { ...readGolden(goldenDirectory), boot: boot.finish() };
  await writeFiles(nodes, 'data', files);
  await expect(nodes.start('n1', at('n1'))).rejects.toMatchObject(refusal);
  await nodes.stop('n1');
  expect(await onDisk(nodes, 'data', readFiles)).toEqual(files);
});
