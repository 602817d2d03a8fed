import { buffer } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import type Docker from 'dockerode';
import tar from 'tar-stream';
import type { DataFile } from '../maintenance.ts';
import { getDataArchive } from './collect.ts';

/**
 * Reads the node's data files whose paths match `pattern`. It uses the engine's archive API, which
 * also works for a stopped container. Rejects if a running node truncates a file meanwhile.
 */
export async function readDataFiles(container: Docker.Container, pattern: RegExp): Promise<readonly DataFile[]> {
  const archive = await getDataArchive(container);
  if (archive === null) {
    return [];
  }

  const files: DataFile[] = [];
  const entries = tar.extract();
  const collect = async (): Promise<void> => {
    for await (const entry of entries) {
      const { header } = entry;
      const path = `/${header.name}`;
      if (header.type !== 'file' || !pattern.test(path)) {
        entry.resume();
        continue;
      }
      const write = async (content: Uint8Array): Promise<void> => {
        // The old header keeps the file's owner, mode and time.
        const replacement = tar.pack();
        replacement.entry({ ...header, size: content.length }, Buffer.from(content));
        replacement.finalize();
        await container.putArchive(await buffer(replacement), { path: '/' });
      };
      files.push({ path, content: await buffer(entry), write });
    }
  };
  // The cast is safe: `entries` is a writable stream, but its type comes from a different package.
  await Promise.all([pipeline(archive, entries as unknown as NodeJS.WritableStream), collect()]);
  return files.sort((a, b) => (a.path < b.path ? -1 : 1));
}
