import { ChaosError } from '../../base/errors.ts';
import { type Clock, cancellableSleep, nowMs } from '../../base/ports/clock.ts';
import { record, u53 } from '../codec/values.ts';
import type { Directory } from './directory.ts';
import { decodeFile, encodeFile, logFile, markFile } from './file-format.ts';
import type { SegmentOffset } from './fragments.ts';
import type { LogReplay } from './log-replay.ts';
import { segmentNameOf } from './segments.ts';

/**
 * The name of the file that records how far the log is synced. It sorts before the names of the log
 * segments. A tool that copies a running node's files in name order therefore never copies a
 * position that is beyond the copied log.
 */
export const markFileName = 'durable';

/**
 * Rate limit for updating the `durable` file: a burst of `maxBurstWrites` writes, then one per
 * `intervalMs`. One write per sync would slow a busy log.
 */
const intervalMs = 50;
const maxBurstWrites = 100;
const markCodec = record<SegmentOffset>((field) => ({ segment: field(u53), offset: field(u53) }));

export type DurableMark = Awaited<ReturnType<typeof openMark>>;

/**
 * Opens the `durable` file. It holds the *mark*: a position up to which the log is known to be
 * synced. Without the mark, a log that has lost synced data at its end would look like a log whose
 * last, unsynced write was torn by a crash, which is harmless. The log is synced in batches of
 * writes called groups. The file's layout is:
 *
 *   preamble | checksum of the rest (u32) | segment number (u53)
 *   | offset of the end of a synced group (u53)
 *
 * The mark is written after the log's sync, so it is never ahead of the log. It is not synced, and
 * nothing waits for it. Its write errors are ignored: an old, torn or missing mark only weakens the
 * check for truncation, and the log's own writes report a failing disk.
 */
export async function openMark(clock: Clock, directory: Directory) {
  const file = await directory.open(markFileName);
  const pause = cancellableSleep(clock);
  let pending: SegmentOffset | null = null;
  let writing: Promise<void> | null = null;
  let nextWriteMs = Number.NEGATIVE_INFINITY;

  const writePending = async (): Promise<void> => {
    while (pending !== null) {
      // A token bucket: each write costs `intervalMs`, and idle time saves up for one burst.
      const timeMs = nowMs(clock);
      nextWriteMs = Math.max(nextWriteMs, timeMs - maxBurstWrites * intervalMs) + intervalMs;
      if (nextWriteMs > timeMs) {
        await pause.sleep(nextWriteMs - timeMs);
      }

      const bytes = encodeFile(markFile, markCodec, pending);
      pending = null;
      await file.write(0, bytes).catch(() => undefined);
    }
    writing = null;
  };

  return {
    /** Records that the log is synced up to `end`. */
    advance: (end: SegmentOffset): void => {
      pending = end;
      writing ??= writePending();
    },
    /**
     * Immediately writes any synced position that the rate limit has delayed, and closes the file.
     */
    close: async (): Promise<void> => {
      pause.cancel();
      if (writing !== null) {
        await writing;
      }
      await file.close();
    },
  };
}

/**
 * Returns the position up to which the log was synced, or null if the `durable` file is missing or
 * torn.
 */
export async function readMark(directory: Directory): Promise<SegmentOffset | null> {
  const bytes = await directory.read(markFileName);
  try {
    return bytes && decodeFile(markFile, markCodec, markFileName, bytes);
  } catch (error) {
    if (error instanceof ChaosError) {
      return null;
    }
    throw error;
  }
}

/**
 * Throws `corrupt-log` if the log ends before the position known to be synced. The segment with
 * that position may be missing if a later segment exists, because compaction deletes old segments.
 */
export function checkMark(directory: Directory, { segment, offset }: SegmentOffset, { segments }: LogReplay): void {
  const marked = segments.find(({ number }) => number >= segment);
  if (marked !== undefined && (marked.number > segment || marked.end >= offset)) {
    return;
  }
  const problem = marked === undefined ? 'is missing' : `has lost at least ${offset - marked.end} bytes`;
  const path = directory.pathOf(segmentNameOf(segment));
  throw logFile.corruptionError(path, marked?.end ?? 0, `${problem}, although it was synced up to offset ${offset}`);
}
