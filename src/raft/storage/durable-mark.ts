import { present } from '../../base/assert.ts';
import { ByteWriter } from '../../base/bytes.ts';
import { type Clock, nowMs, type Timer } from '../../base/clock.ts';
import { ChaosError } from '../../base/errors.ts';
import type { Directory, OpenFile } from './directory.ts';
import { logFile, markFile, openedFile, sealedFile } from './file-format.ts';
import type { LogPlace } from './fragments.ts';
import type { LogReplay } from './log-replay.ts';
import { segmentNameOf } from './segments.ts';
import type { Work } from './work.ts';

/** The name sorts before those of the segments, so a tool that copies files in order does not copy a mark that is ahead of the log. */
export const markName = 'durable';

/** The rate limit of the mark: a burst of `maxBurst` writes, then one per `intervalMs`. One write per group would slow down a busy log. */
const intervalMs = 20;
const maxBurst = 100;

/**
 * Writes the `durable` file, a lower bound of the synced log. Without it, a truncated log would look like a torn write.
 *
 *   preamble | checksum of the rest (u32) | segment number (u53) | offset of the end of a synced group (u53)
 *
 * The mark is written after the log's sync, so it is never ahead of the log. It is not synced, and nothing waits for it. Its write errors are
 * ignored: an old, torn or missing mark only detects less, and the log's own writes report a failing disk.
 */
export class DurableMark {
  readonly #clock: Clock;
  readonly #file: OpenFile;
  readonly #work: Work;
  #pending: LogPlace | null = null;
  #timer: Timer | null = null;
  #nextWriteMs = Number.NEGATIVE_INFINITY;
  #isBusy = false;
  #isStopped = false;

  constructor(clock: Clock, file: OpenFile, work: Work) {
    this.#clock = clock;
    this.#file = file;
    this.#work = work;
  }

  /** Records that the log is synced up to `end`. */
  advance(end: LogPlace): void {
    this.#pending = end;
    if (this.#isBusy || this.#isStopped) return;
    this.#isBusy = true;
    const atMs = nowMs(this.#clock);
    this.#nextWriteMs = Math.max(this.#nextWriteMs, atMs - maxBurst * intervalMs) + intervalMs;
    if (this.#nextWriteMs <= atMs) this.#write();
    else this.#timer = this.#clock.setTimer(this.#nextWriteMs - atMs, () => this.#write());
  }

  /** Starts no more writes before `close`. */
  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  /** Writes the final mark and closes the file. */
  async close(): Promise<void> {
    this.stop();
    if (this.#pending !== null) await this.#file.write(0, encode(this.#pending)).catch(() => undefined);
    await this.#file.close();
  }

  #write(): void {
    const bytes = encode(present(this.#pending, 'a mark is pending'));
    this.#pending = null;
    const finish = this.#work.begin();
    this.#file.port.write(0, bytes, () => {
      this.#isBusy = false;
      if (this.#pending !== null) this.advance(this.#pending);
      finish();
    });
  }
}

function encode({ segment, offset }: LogPlace): Uint8Array {
  return sealedFile(markFile, new ByteWriter(16).u53(segment).u53(offset));
}

/** Returns the position up to which the log was synced, or null if the mark is missing or torn. */
export async function readMark(directory: Directory): Promise<LogPlace | null> {
  const bytes = await directory.read(markName);
  try {
    return (
      bytes && openedFile(markFile, markName, bytes, (reader) => ({ segment: reader.u53(), offset: reader.u53() }))
    );
  } catch (error) {
    if (error instanceof ChaosError) return null;
    throw error;
  }
}

/** Throws `corrupt-log` if the log ends before the mark. Compaction may have deleted the marked segment, but only in favor of later ones. */
export function checkMark(directory: Directory, { segment, offset }: LogPlace, { segments }: LogReplay): void {
  const found = segments.find(({ number }) => number >= segment);
  if (found !== undefined && (found.number > segment || found.end >= offset)) return;
  const what = found === undefined ? 'is missing' : `has lost at least ${offset - found.end} bytes`;
  const path = directory.pathOf(segmentNameOf(segment));
  throw logFile.damaged(path, found?.end ?? 0, `${what}, although it was synced up to offset ${offset}`);
}
