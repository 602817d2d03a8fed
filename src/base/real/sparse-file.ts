import { mkdir, open } from 'node:fs/promises';
import { dirname } from 'node:path';
import { writeError } from '../errors.ts';

const zeros = Buffer.alloc(64 * 1024);

/**
 * Writes a file and creates its folder. Blocks of zeros become holes, so that a preallocated log
 * takes no space. A failed write rejects with a ChaosError, and an error of `chunks` is passed on.
 */
export async function writeSparseFile(path: string, chunks: AsyncIterable<Buffer>): Promise<void> {
  await withWriteError(path, mkdir(dirname(path), { recursive: true }));
  const file = await withWriteError(path, open(path, 'w'));
  try {
    let size = 0;
    for await (const chunk of chunks) {
      for (const start = size; size < start + chunk.length;) {
        const block = chunk.subarray(size - start, size - start + zeros.length);
        size += block.equals(zeros.subarray(0, block.length))
          ? block.length
          : (await withWriteError(path, file.write(block, 0, block.length, size))).bytesWritten;
      }
    }
    await withWriteError(path, file.truncate(size));
  } finally {
    await withWriteError(path, file.close());
  }
}

/** Awaits a filesystem operation. Its error gets the path and a remedy. */
export function withWriteError<T>(path: string, work: Promise<T>): Promise<T> {
  return work.catch((thrown: unknown) => Promise.reject(writeError(thrown, path)));
}
