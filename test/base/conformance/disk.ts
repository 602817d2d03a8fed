import { afterEach, describe, expect, it } from 'vitest';
import type { ChaosError } from '../../../src/base/errors.ts';
import type { Clock } from '../../../src/base/ports/clock.ts';
import { toPromise } from '../../../src/base/ports/clock.ts';
import type { DirectoryLock, Disk, DiskFile } from '../../../src/base/ports/disk.ts';

export interface DiskSubject {
  readonly clock: Clock;
  readonly disk: Disk;
  run<T>(scenario: Promise<T>): Promise<T>;
  dispose(): void;
}

const bytesOf = (text: string): Uint8Array => new TextEncoder().encode(text);
const textOf = (bytes: Uint8Array | null): string | null => (bytes === null ? null : new TextDecoder().decode(bytes));

/** The conformance suite for `Disk`. */
export function diskConformance(name: string, make: () => DiskSubject): void {
  let subject: DiskSubject | null = null;
  const scenario = (title: string, body: (use: AsyncDisk) => Promise<void>): void => {
    it(title, async () => {
      subject = make();
      await subject.run(body(toAsyncDisk(subject.disk, subject.clock)));
    });
  };

  describe(`${name} conforms to Disk`, () => {
    afterEach(() => subject?.dispose());

    scenario('creates an empty file, and keeps its contents when reopened', async (use) => {
      const file = await use.open('a');
      expect(textOf(await use.readFile('a'))).toBe('');
      await use.write(file, 0, 'hello');
      await use.close(file);
      await use.close(await use.open('a'));
      expect(textOf(await use.readFile('a'))).toBe('hello');
    });

    scenario('reads a missing file as null', async (use) => {
      expect(await use.readFile('none')).toBeNull();
    });

    scenario('supports overwrites, and fills gaps with zeros', async (use) => {
      const file = await use.open('a');
      await use.write(file, 0, 'hello world');
      await use.write(file, 6, 'W');
      await use.write(file, 13, '!');
      expect(textOf(await use.readFile('a'))).toBe('hello World\0\0!');
    });

    scenario('applies concurrent writes completely', async (use) => {
      const file = await use.open('a');
      const pieces = Array.from({ length: 20 }, (_, i) => String.fromCharCode(97 + i).repeat(1000));
      await Promise.all(pieces.map((piece, i) => use.write(file, i * 1000, piece)));
      expect(textOf(await use.readFile('a'))).toBe(pieces.join(''));
    });

    scenario('reads a part of a file, up to its end', async (use) => {
      const file = await use.open('a');
      expect(textOf(await use.read(file, 0, 10))).toBe('');
      await use.write(file, 0, 'hello world');
      expect(textOf(await use.read(file, 0, 5))).toBe('hello');
      expect(textOf(await use.read(file, 6, 100))).toBe('world');
      expect(textOf(await use.read(file, 11, 1))).toBe('');
      expect(textOf(await use.read(file, 100, 1))).toBe('');
      expect(textOf(await use.read(file, 3, 0))).toBe('');
      await use.truncate(file, 3);
      expect(textOf(await use.read(file, 1, 5))).toBe('el');
    });

    scenario('locks a directory exclusively until it is released', async (use) => {
      await use.makeDirectory('d');
      await use.makeDirectory('e');
      const first = await use.lock('d');
      await use.lock('e');
      const refusal = await use.lock('d').catch((error: ChaosError) => error);
      expect(refusal).toMatchObject({ code: 'directory-in-use', message: expect.stringContaining('d is in use') });
      expect((refusal as ChaosError).remedy).toContain('stop the process');
      await use.release(first);
      const second = await use.lock('d');
      expect(await codeOf(use.lock('d'))).toBe('directory-in-use');
      await use.release(second);
      await use.release(await use.lock('d'));
    });

    scenario('grants a lock to exactly one concurrent contender', async (use) => {
      await use.makeDirectory('d');
      for (let round = 0; round < 10; round++) {
        const tries = await Promise.allSettled(Array.from({ length: 8 }, () => use.lock('d')));
        const held = tries.filter((one) => one.status === 'fulfilled');
        expect(held).toHaveLength(1);
        for (const one of tries) {
          if (one.status === 'rejected') {
            expect(one.reason.code).toBe('directory-in-use');
          }
        }
        for (const one of held) {
          await use.release(one.value);
        }
      }
    });

    scenario('shrinks and extends a file, and discards truncated data', async (use) => {
      const file = await use.open('a');
      await use.write(file, 0, 'abcdef');
      await use.truncate(file, 2);
      await use.truncate(file, 4);
      expect(textOf(await use.readFile('a'))).toBe('ab\0\0');
    });

    scenario('writes durably after unsynced writes', async (use) => {
      const file = await use.open('a');
      await use.write(file, 0, 'xyz');
      await use.writeDurably(file, 2, 'ab');
      expect(textOf(await use.readFile('a'))).toBe('xyab');
      await use.close(file);
      expect(await codeOf(use.writeDurably(file, 0, 'c'))).toBe('EBADF');
    });

    scenario('syncs a file and a directory', async (use) => {
      await use.makeDirectory('d');
      const file = await use.open('d/a');
      await use.write(file, 0, 'x');
      await use.fdatasync(file);
      await use.syncDirectory('d');
      await use.syncDirectory('.');
      expect(textOf(await use.readFile('d/a'))).toBe('x');
    });

    scenario('lists the names in a directory, sorted', async (use) => {
      await use.makeDirectory('d/e');
      await use.close(await use.open('d/b'));
      await use.close(await use.open('d/B'));
      await use.close(await use.open('d/a'));
      expect(await use.list('d')).toEqual(['B', 'a', 'b', 'e']);
      expect(await use.list('.')).toEqual(['d']);
    });

    scenario('creates a directory recursively, and accepts an existing one', async (use) => {
      await use.makeDirectory('x/y/z');
      await use.makeDirectory('x/y');
      expect(await use.list('x/y')).toEqual(['z']);
    });

    scenario('renames over another file without affecting open descriptors', async (use) => {
      const file = await use.open('new');
      await use.write(file, 0, 'new');
      await use.write(await use.open('old'), 0, 'old');
      await use.rename('new', 'old');
      expect(textOf(await use.readFile('old'))).toBe('new');
      expect(await use.readFile('new')).toBeNull();
      await use.write(file, 3, 'er');
      expect(textOf(await use.readFile('old'))).toBe('newer');
    });

    scenario('renames a file into another directory, and removes files', async (use) => {
      await use.makeDirectory('d');
      await use.write(await use.open('a'), 0, 'x');
      await use.rename('a', 'd/b');
      expect(textOf(await use.readFile('d/b'))).toBe('x');
      await use.remove('d/b');
      expect(await use.list('d')).toEqual([]);
    });

    scenario('fails with the OS error code and the path', async (use) => {
      expect(await codeOf(use.list('none'))).toBe('ENOENT');
      expect(await codeOf(use.syncDirectory('none'))).toBe('ENOENT');
      expect(await codeOf(use.rename('none', 'other'))).toBe('ENOENT');
      expect(await codeOf(use.remove('none'))).toBe('ENOENT');
      expect(await codeOf(use.open('none/a'))).toBe('ENOENT');
      expect(await codeOf(use.lock('none'))).toBe('ENOENT');
      await use.makeDirectory('d');
      expect(await codeOf(use.open('d'))).toBe('EISDIR');
      expect(await codeOf(use.readFile('d'))).toBe('EISDIR');
      await expect(use.remove('none')).rejects.toThrow(/remove .*none/);
    });

    scenario('resolves paths from its root, with or without a leading slash', async (use) => {
      await use.makeDirectory('/d');
      await use.open('/d/a');
      expect(await use.list('d')).toEqual(['a']);
      expect(await use.list('/')).toEqual(['d']);
    });

    scenario('rejects paths outside its root', async (use) => {
      for (const path of ['../a', 'd/../../a', '/../a', '//a', 'd/./a', 'd//a', 'a\0']) {
        expect(await codeOf(use.readFile(path))).toBe('bad-path');
        expect(await codeOf(use.open(path))).toBe('bad-path');
        expect(await codeOf(use.rename('a', path))).toBe('bad-path');
        expect(await codeOf(use.makeDirectory(path))).toBe('bad-path');
        expect(await codeOf(use.syncDirectory(path))).toBe('bad-path');
        expect(await codeOf(use.lock(path))).toBe('bad-path');
      }
    });

    scenario('fails on a closed file, and finishes pending calls first', async (use) => {
      const file = await use.open('a');
      const written = use.write(file, 0, 'x'.repeat(100_000));
      const closed = use.close(file);
      const late = codeOf(use.write(file, 0, 'y'));
      await written;
      await closed;
      expect(await late).toBe('EBADF');
      expect(await codeOf(use.fdatasync(file))).toBe('EBADF');
      expect(await codeOf(use.read(file, 0, 1))).toBe('EBADF');
      expect(await codeOf(use.close(file))).toBe('EBADF');
      expect(textOf(await use.readFile('a'))).toBe('x'.repeat(100_000));
    });

    it('calls back once, and never synchronously', async () => {
      subject = make();
      const { disk, clock, run } = subject;
      const order: string[] = [];
      const call = (title: string, start: (done: () => void) => void): Promise<void> =>
        clock.promise((resolve) => {
          start(() => {
            order.push(`${title} done`);
            resolve();
          });
          order.push(`${title} returned`);
        });
      const both = (title: string): string[] => [`${title} returned`, `${title} done`];
      await run(
        (async () => {
          await call('good', (done) => disk.list('.', done));
          await call('missing', (done) => disk.list('none', done));
          await call('bad', (done) => disk.list('..', done));
        })(),
      );
      expect(order).toEqual([...both('good'), ...both('missing'), ...both('bad')]);
    });
  });
}

function codeOf(promise: Promise<unknown>): Promise<string> {
  return promise.then(
    () => 'no error',
    (error: ChaosError) => error.code,
  );
}

type AsyncDisk = ReturnType<typeof toAsyncDisk>;

function toAsyncDisk(disk: Disk, clock: Clock) {
  return {
    open: (path: string) => toPromise<DiskFile>(clock, (done) => disk.open(path, done)),
    readFile: (path: string) => toPromise<Uint8Array | null>(clock, (done) => disk.readFile(path, done)),
    list: (path: string) => toPromise<readonly string[]>(clock, (done) => disk.list(path, done)),
    makeDirectory: (path: string) => toPromise<void>(clock, (done) => disk.makeDirectory(path, done)),
    rename: (from: string, to: string) => toPromise<void>(clock, (done) => disk.rename(from, to, done)),
    remove: (path: string) => toPromise<void>(clock, (done) => disk.remove(path, done)),
    syncDirectory: (path: string) => toPromise<void>(clock, (done) => disk.syncDirectory(path, done)),
    lock: (path: string) => toPromise<DirectoryLock>(clock, (done) => disk.lock(path, done)),
    release: (lock: DirectoryLock) => toPromise<void>(clock, (done) => lock.release(done)),
    read: (file: DiskFile, position: number, length: number) =>
      toPromise<Uint8Array>(clock, (done) => file.read(position, length, done)),
    write: (file: DiskFile, position: number, text: string) =>
      toPromise<void>(clock, (done) => file.write(position, bytesOf(text), done)),
    writeDurably: (file: DiskFile, position: number, text: string) =>
      toPromise<void>(clock, (done) => file.writeDurably(position, bytesOf(text), done)),
    truncate: (file: DiskFile, length: number) => toPromise<void>(clock, (done) => file.truncate(length, done)),
    fdatasync: (file: DiskFile) => toPromise<void>(clock, (done) => file.fdatasync(done)),
    close: (file: DiskFile) => toPromise<void>(clock, (done) => file.close(done)),
  };
}
