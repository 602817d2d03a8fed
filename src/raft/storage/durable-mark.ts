import { ByteWriter } from '../../base/bytes.ts';
import { ChaosError } from '../../base/errors.ts';
import { type Clock, cancellableSleep, nowMs } from '../../base/ports/clock.ts';
import type { Directory } from './directory.ts';
import { logFile, markFile, openedFile, sealedFile } from './file-format.ts';
import type { LogPlace } from './fragments.ts';
import type { LogReplay } from './log-replay.ts';
import { segmentNameOf } from './segments.ts';

/** The name sorts before those of the segments, so a tool that copies files in order does not copy a mark that is ahead of the log. */
export const markName = 'durable';

/** The rate limit of the mark: a burst of `maxBurst` writes, then one per `intervalMs`. One write per group would slow down a busy log. */
const intervalMs = 50;
const maxBurst = 100;

export type DurableMark = Awaited<ReturnType<typeof openMark>>;

/**
 * Opens the `durable` file, a lower bound of the synced log. Without it, a truncated log would look like a torn write.
 *
 *   preamble | checksum of the rest (u32) | segment number (u53) | offset of the end of a synced group (u53)
 *
 * The mark is written after the log's sync, so it is never ahead of the log. It is not synced, and nothing waits for it. Its write errors are
 * ignored: an old, torn or missing mark only detects less, and the log's own writes report a failing disk.
 */
export async function openMark(clock: Clock, directory: Directory) {
  const file = await directory.open(markName);
  const pause = cancellableSleep(clock);
  let pending: LogPlace | null = null;
  let writing: Promise<void> | null = null;
  let nextWriteMs = Number.NEGATIVE_INFINITY;
  const writePending = async (): Promise<void> => {
    while (pending !== null) {
      const atMs = nowMs(clock);
      nextWriteMs = Math.max(nextWriteMs, atMs - maxBurst * intervalMs) + intervalMs;
      if (nextWriteMs > atMs) await pause.sleep(nextWriteMs - atMs);
      const bytes = sealedFile(markFile, new ByteWriter(16).u53(pending.segment).u53(pending.offset));
      pending = null;
      await file.write(0, bytes).catch(() => undefined);
    }
    writing = null;
  };
  return {
    /** Records that the log is synced up to `end`. */
    advance: (end: LogPlace): void => {
      pending = end;
      writing ??= writePending();
    },
    /** Writes a pending mark at once, and closes the file. */
    close: async (): Promise<void> => {
      pause.cancel();
      if (writing !== null) await writing;
      await file.close();
    },
  };
}

/** Returns the position up to which the log was synced, or null if the mark is missing or torn. */
export async function readMark(directory: Directory): Promise<LogPlace | null> {
  const bytes = await directory.read(markName);
  try {
    return bytes && openedFile(markFile, markName, bytes, (mark) => ({ segment: mark.u53(), offset: mark.u53() }));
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
