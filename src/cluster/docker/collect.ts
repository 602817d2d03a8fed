import { mkdir, writeFile } from 'node:fs/promises';
import { join, normalize } from 'node:path';
import type Docker from 'dockerode';
import { present } from '../../base/assert.ts';
import { asChaosError } from '../../base/errors.ts';
import { lastLines } from '../last-lines.ts';
import { engineMessage, engineStatus } from './engine.ts';
import { onDisk, untar } from './images/untar.ts';

/** The node's data directory inside its container. */
export const dataDirectory = '/data';
const traceName = 'trace.jsonl';

/**
 * Copies a node's output and files to `directory`, even if the node is dead:
 * - Output printed since `sinceS` (Unix time in seconds) goes to `stdout.log` and `stderr.log`.
 * - The trace goes to `trace.jsonl`.
 * - Files in the node's data directory whose paths match `keep` go to `data/`.
 *
 * If `keep` is null, only the output is copied. `containers` lists the node's containers, oldest first. Each upgrade adds one.
 */
export async function collectNode(
  containers: readonly Docker.Container[],
  directory: string,
  { keep, sinceS }: { readonly keep: RegExp | null; readonly sinceS: number },
): Promise<void> {
  try {
    await onDisk(directory, mkdir(directory, { recursive: true }));
    const printed = await Promise.all(containers.map((each) => output(each, { since: sinceS })));
    const streams = {
      'stdout.log': printed.flatMap(({ stdout }) => stdout),
      'stderr.log': printed.flatMap(({ stderr }) => stderr),
    };
    for (const [name, pieces] of Object.entries(streams)) {
      const path = join(directory, name);
      await onDisk(path, writeFile(path, pieces));
    }
    if (keep === null) return;
    // After an upgrade, the last container has the current data.
    const container = present(containers.at(-1), 'a node has a container');
    // Copy the trace first and on its own. The archive of the whole data directory is cut short if any file shrinks while it is being read, which
    // could lose the trace.
    await extract(container, `${dataDirectory}/${traceName}`, (path) =>
      path === traceName ? join(directory, traceName) : null,
    );
    // A `keep` pattern of `^$` matches no path, so there is nothing more to copy. Return early to avoid reading a database that may be gigabytes in
    // size.
    if (keep.source === '^$') return;
    await extract(container, dataDirectory, (path) => {
      const inside = normalize(path).replace(/^data\//, '');
      if (inside === traceName || inside.startsWith('..') || inside.startsWith('/')) return null;
      // Use `search` rather than `test`, which resumes from the previous match if the regex has the `g` flag.
      if (inside.search(keep) < 0) return null;
      return join(directory, 'data', inside);
    });
  } catch (thrown) {
    throw asChaosError(
      thrown,
      `collecting from container ${containers.at(-1)?.id.slice(0, 12)}: ${engineMessage(thrown)}`,
    );
  }
}

export async function hasDataDirectory(container: Docker.Container): Promise<boolean> {
  try {
    const answer: NodeJS.ReadableStream = await container.infoArchive({ path: dataDirectory });
    // The response is empty, but it must be consumed or it will keep this process alive.
    answer.resume();
    return true;
  } catch (thrown) {
    if (engineStatus(thrown) === 404) return false;
    throw thrown;
  }
}

/** Returns a tar archive of the container's data directory, or null if there is no such directory. */
export async function dataArchiveOf(container: Docker.Container): Promise<NodeJS.ReadableStream | null> {
  try {
    return await container.getArchive({ path: dataDirectory });
  } catch (thrown) {
    if (engineStatus(thrown) === 404) return null;
    throw thrown;
  }
}

/**
 * Returns the last informative lines of a container's output, plus a note if it was OOM-killed. For a restarted container, only output since the
 * restart is included. If one of its last 5,000 lines since then matches `about`, returns the last such line instead, up to 80 characters after the match.
 */
export async function lastWords(container: Docker.Container, about?: RegExp): Promise<string> {
  const { State } = await container.inspect();
  if (about !== undefined) {
    // The engine notes the start only after the program has begun to run.
    const { stdout, stderr } = await output(container, { tail: 5000, since: Date.parse(State.StartedAt) / 1000 - 1 });
    const lines = Buffer.concat([...stdout, ...stderr])
      .toString('utf8')
      .split('\n');
    const found = about.exec(lines.findLast((line) => about.test(line)) ?? '');
    if (found !== null) return found.input.slice(0, found.index + found[0].length + 80);
  }
  const endedBefore = Date.parse(State.FinishedAt) / 1000;
  const { stdout, stderr } = await output(container, {
    tail: 100,
    ...(State.Running && endedBefore > 0 ? { since: endedBefore } : {}),
  });
  const printed = lastLines(Buffer.concat([...stdout, ...stderr]).toString('utf8'));
  return State.OOMKilled && !State.Running ? `${printed}\n(ended by the kernel: out of memory)`.trim() : printed;
}

/**
 * Reports whether the container was OOM-killed, and if so, whether it hit its own memory limit or the machine ran out. Null if it was not OOM-killed.
 */
export async function lackedMemory(container: Docker.Container): Promise<'memory-limit' | 'machine-memory' | null> {
  const { State, HostConfig } = await container.inspect();
  if (!State.OOMKilled) return null;
  return (HostConfig.Memory ?? 0) > 0 ? 'memory-limit' : 'machine-memory';
}

async function output(container: Docker.Container, options: { tail?: number; since?: number } = {}): Promise<Output> {
  const log = await container.logs({ stdout: true, stderr: true, follow: false, ...options });
  const found: Output = { stdout: [], stderr: [] };
  // The engine returns the log as a series of frames. Each frame consists of a stream byte (1 for stdout, 2 for stderr), three unused bytes, a
  // four-byte length, and the text.
  for (let at = 0; at + 8 <= log.length; ) {
    const end = at + 8 + log.readUInt32BE(at + 4);
    (log[at] === 2 ? found.stderr : found.stdout).push(log.subarray(at + 8, end));
    at = end;
  }
  return found;
}

interface Output {
  readonly stdout: Buffer[];
  readonly stderr: Buffer[];
}

/** Extracts a path from the container. Does nothing if the path does not exist. */
async function extract(
  container: Docker.Container,
  path: string,
  place: (path: string) => string | null,
): Promise<void> {
  try {
    const archive = await container.getArchive({ path });
    await untar(archive as unknown as AsyncIterable<Buffer>, place);
  } catch (thrown) {
    if (engineStatus(thrown) !== 404) throw thrown;
  }
}
