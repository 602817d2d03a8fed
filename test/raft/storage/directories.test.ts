import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { ByteWriter } from '../../../src/base/bytes.ts';
import { toPromise } from '../../../src/base/ports/clock.ts';
import { seededRandom } from '../../../src/base/random.ts';
import { realClock } from '../../../src/base/real/clock.ts';
import { realDisk } from '../../../src/base/real/disk.ts';
import type { ChaosError, RaftConfig } from '../../../src/raft/index.ts';
import { toVoters } from '../../../src/raft/member.ts';
import { type BootInfo, recordBoot } from '../../../src/raft/storage/boot-record.ts';
import { Directory } from '../../../src/raft/storage/directory.ts';
import { bootFile, writePreamble } from '../../../src/raft/storage/file-format.ts';
import { FileStorage } from '../../../src/raft/storage/file-storage.ts';
import { memoryWorld } from '../../../src/simulator/world/world.ts';
import { bytes, configs, node, started } from '../rafts.ts';
import { fastClock, PlainDisk } from './plain-disk.ts';
import { PowerCuts } from './power-cuts.ts';

/** Everything in a directory, and when it was changed. */
function contents(directory: string): Record<string, string> {
  // Inspecting a directory locks it, which leaves a new lock file.
  const names = readdirSync(directory).filter((name) => !name.startsWith('lock-'));
  return Object.fromEntries(
    names.map((name) => {
      const path = join(directory, name);
      return [name, `${statSync(path).mtimeMs} ${statSync(path).ino} ${readFileSync(path).toString('hex')}`];
    }),
  );
}

async function rejection(starting: Promise<unknown>): Promise<ChaosError> {
  return starting.then(
    () => expect.unreachable(),
    (error) => error,
  );
}

const owner = { id: 'n1', clusterId: 'raft' };
const initialMembers = toVoters({ n1: 'h:1', n2: 'h:2', n3: 'h:3' });
const others = toVoters({ n1: 'h:1' });

describe('a directory', () => {
  it('belongs to one node of one cluster: no other node starts on it or changes it', {
    tags: 'integration',
  }, async () => {
    const [config] = await configs(1);
    const [other] = await configs(2).then((both) => both.slice(1));
    const [raft] = await started([config as RaftConfig]);
    await raft?.broadcast(bytes('m'));
    await raft?.stop();
    const before = contents(config?.path ?? '');
    const path = config?.path ?? '';
    const wrongNode = await rejection(node({ ...(other as RaftConfig), path }).start());
    const wrongCluster = await rejection(node({ ...(config as RaftConfig), clusterId: 'two' }).start());
    for (const error of [wrongNode, wrongCluster]) {
      expect(error).toMatchObject({ code: 'wrong-directory' });
    }
    expect(wrongNode.message).toContain('node n1 of the cluster raft, not of n2 of raft');
    expect(wrongCluster.message).toContain('not of n1 of two');
    expect(wrongNode.remedy).toMatch(/its own directory/);
    expect(contents(path)).toEqual(before);
    const [again] = await started([config as RaftConfig]);
    expect(again?.status().boot).toBe(2);
  });

  it('is not changed by a second node while it is in use', { tags: 'integration' }, async () => {
    const [config] = await configs(1);
    const [first] = await started([config as RaftConfig]);
    await first?.read();
    await first?.stop();
    const [raft] = await started([config as RaftConfig]);
    await raft?.read();
    // The running node writes its mark in the background.
    const before = { ...contents(config?.path ?? ''), durable: expect.any(String) };
    expect(await rejection(node(config as RaftConfig).start())).toMatchObject({ code: 'directory-in-use' });
    expect(contents(config?.path ?? '')).toEqual(before);
    expect(await raft?.broadcast(bytes('m'))).toBe(1);
  });

  it.each([
    ['is not there beside a log', (path: string) => rmSync(path)],
    ['holds a bit that was flipped', (path: string) => flip(path, -1, 1)],
    ['is cut off', (path: string) => writeFileSync(path, readFileSync(path).subarray(0, 25))],
    ['is empty', (path: string) => writeFileSync(path, '')],
  ])('whose boot record %s is rejected, with the file and a remedy', { tags: 'integration' }, async (_, damage) => {
    const [config] = await configs(1);
    const [raft] = await started([config as RaftConfig]);
    await raft?.read();
    await raft?.stop();
    const path = join(config?.path ?? '', 'boot');
    damage(path);
    const error = await rejection(node(config as RaftConfig).start());
    expect(error).toMatchObject({ code: 'corrupt-boot' });
    expect(error.message).toContain(path);
    expect(error.remedy).toMatch(/\w/);
  });

  it('with a boot record but without a log is rejected', { tags: 'integration' }, async () => {
    const [config] = await configs(1);
    const [raft] = await started([config as RaftConfig]);
    await raft?.broadcast(bytes('m'));
    await raft?.stop();
    const path = config?.path ?? '';
    for (const name of readdirSync(path)) {
      if (name.endsWith('.wal')) {
        rmSync(join(path, name));
      }
    }
    const error = await rejection(node(config as RaftConfig).start());
    expect(error).toMatchObject({ code: 'corrupt-log' });
    expect(error.message).toMatch(/no log.* 1 time/);
    expect(error.remedy).toMatch(/new name/);
  });

  it('of another format version is rejected', { tags: 'integration' }, async () => {
    const [config] = await configs(1);
    const [raft] = await started([config as RaftConfig]);
    await raft?.stop();
    const path = join(config?.path ?? '', 'boot');
    const writer = new ByteWriter();
    writePreamble(writer, { ...bootFile, version: 4 });
    writeFileSync(path, writer.text('whatever that says').finish());
    expect(await rejection(node(config as RaftConfig).start())).toMatchObject({ code: 'wrong-version' });
  });

  it('can be claimed and closed without being opened', { tags: 'integration' }, async () => {
    const [config] = await configs(1);
    const path = config?.path ?? '';
    for (const count of [1, 2]) {
      const storage = new FileStorage(realClock(), realDisk('/'), path);
      const boot = await toPromise<BootInfo>(realClock(), (done) =>
        storage.claim(owner, initialMembers, seededRandom(1), done),
      );
      expect(boot).toMatchObject({ count, initialMembers });
      await toPromise<void>(realClock(), (done) => storage.close(done));
    }
  });
});

describe('the boot record', () => {
  it('never repeats a number and never loses the initial members, whenever the power fails', async () => {
    const random = seededRandom(5);
    let cutsTried = 0;
    const cuts = new PowerCuts(new Map());
    const moments: (() => void)[] = [];
    const disk = new PlainDisk(new Map(), (change) => moments.push(() => cuts.add(change)));
    await recordBoot(new Directory(fastClock, disk, 'data'), owner, initialMembers, seededRandom(1));
    const firstStart = moments.length;
    await recordBoot(new Directory(fastClock, disk, 'data'), owner, others, seededRandom(1));
    for (const [at, moment] of moments.entries()) {
      moment();
      for (const cut of cuts.cuts(random, { allSubsetsOf: 8, drawnSubsets: 0 })) {
        cutsTried += 1;
        const left = new Directory(fastClock, new PlainDisk(cut.files), 'data');
        const found = await recordBoot(left, owner, others, seededRandom(1));
        const whileStarting = at >= firstStart - 1 ? [1, 2] : [0, 1];
        const starts = at === moments.length - 1 ? [2] : whileStarting;
        expect(starts, cut.kept).toContain(found.count - 1);
        expect(found.initialMembers, cut.kept).toEqual(found.count === 1 ? others : initialMembers);
      }
    }
    expect(cutsTried).toBeGreaterThan(20);
  });

  it('is written under the lock, even if two nodes start at the same time', async () => {
    const world = memoryWorld(3);
    const { clock, disk } = world.host('n').start();
    const claims = [1, 2].map(() => {
      const storage = new FileStorage(clock, disk, 'data');
      return toPromise<BootInfo>(clock, (done) => storage.claim(owner, initialMembers, seededRandom(1), done));
    });
    const outcomes = await world.clock.drive(Promise.allSettled(claims));
    const codes = outcomes.map((outcome) =>
      outcome.status === 'fulfilled' ? outcome.value.count : outcome.reason.code,
    );
    expect(codes.sort()).toEqual([1, 'directory-in-use']);
  });
});

function flip(path: string, at: number, mask: number): void {
  const record = readFileSync(path);
  record[(record.length + at) % record.length] = (record.at(at) ?? 0) ^ mask;
  writeFileSync(path, record);
}
