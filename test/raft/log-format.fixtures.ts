import { expect } from 'vitest';
import { ChaosError } from '../../src/base/errors.ts';
import { PlainDisk } from './plain-disk.ts';
import { appending, message } from './storage-incarnation.ts';
import { incarnationOn } from './storage-script.ts';

type Files = ReadonlyMap<string, Uint8Array>;

export const entries = ['a', 'b'.repeat(700), 'c'].map((text) => message(2, text));

/**
 * A log of three records, and where each of them ends, from its header on. It has no mark, so it
 * may be torn anywhere.
 */
export async function threeRecords(): Promise<{ files: Files; ends: number[] }> {
  const disk = new PlainDisk();
  const incarnation = incarnationOn(disk);
  await incarnation.open();
  const length = (): number => disk.files.get('log-00000001.wal')?.bytes.length ?? 0;
  const ends = [length()];
  for (const [at, entry] of entries.entries()) {
    await incarnation.commit(appending(at + 1, entry));
    ends.push(length());
  }
  disk.files.delete('durable');
  return { files: contentsOf(disk), ends };
}

export function contentsOf(disk: PlainDisk): Files {
  return new Map([...disk.files].map(([name, file]) => [name, file.bytes.slice()]));
}

export function diskWith(files: Files, name: string, content: Uint8Array): PlainDisk {
  return new PlainDisk(new Map([...files, [name, content] as const].map(([at, now]) => [at, { bytes: now.slice() }])));
}

export async function rejection(disk: PlainDisk): Promise<ChaosError> {
  const error: unknown = await incarnationOn(disk)
    .open()
    .then(
      () => null,
      (thrown) => thrown,
    );
  if (!(error instanceof ChaosError)) {
    return expect.unreachable(`not refused: ${error}`);
  }
  return error;
}
