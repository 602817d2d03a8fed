// Reads the built-in node's log straight from a simulated disk, without the node. The disk nemesis
// uses this to choose a bit to flip, and the checks of Raft's invariants use it to compare the disk
// with the node's memory.

import { ChaosError } from '../base/errors.ts';
import { sectorBytes } from '../raft/storage/fragments.ts';
import { LogReplay, liveSegmentNumbers } from '../raft/storage/log-replay.ts';
import { segmentHeaderBytes, segmentNameOf, segmentNumbers } from '../raft/storage/segments.ts';
import type { LogView } from '../raft-rules/invariants.ts';
import type { CorruptionObserver, FlippedBit, StoredFiles } from '../system/observer.ts';

/** The log directory on a simulated node's disk. */
export const simulatedDirectory = 'data';

/**
 * Tells the nemesis where to corrupt a simulated node's log, and judges the node's reaction. The
 * node must detect the corruption and exit with a `corrupt-log` error.
 */
export const logCorruption: CorruptionObserver = {
  /** Returns the byte that lies `fraction` of the way through all log files (segments). */
  chooseByte: (files, fraction) => {
    const segments = readSegments(files);
    const total = segments.reduce((sum, { bytes }) => sum + bytes.length, 0);
    let byte = Math.min(total - 1, Math.floor(fraction * total));
    for (const { path, bytes } of segments) {
      if (byte < bytes.length) {
        return { path, byte };
      }
      byte -= bytes.length;
    }
    return null;
  },

  /**
   * Whether a node's `corrupt-log` error was caused by the injected bit flips rather than by a bug.
   * The error must point to a sector that contains a flipped bit, and the log must be valid once
   * all flips are undone. `readFlips` are the flips that the node may have read, and `currentFlips`
   * are those that are still in its files.
   */
  isExpectedError: (error, readFlips, currentFlips, files) => {
    if (!(error instanceof ChaosError) || error.code !== 'corrupt-log') {
      return false;
    }
    // An error that names no place in a file matches no flip.
    const { path, offset } = error as { readonly path?: string; readonly offset?: number };
    const sector = sectorOf(Number(offset));
    const pointsToFlip = readFlips.some((flip) => flip.path === path && sectorOf(flip.byte) === sector);
    return pointsToFlip && replayLog(files, currentFlips) !== null;
  },

  isDiskTimeout: (error) => error instanceof ChaosError && error.code === 'hanging-disk',
};

/**
 * Whether any log file (segment) is full. A segment counts as full once the next one contains
 * entries. It is not enough for the next segment to exist, because it may be created ahead of time.
 */
export function hasFullSegment(files: StoredFiles): boolean {
  return segmentNumbers(files.names(simulatedDirectory)).some(
    (number) => number > 1 && (files.content(segmentPath(number))?.length ?? 0) > segmentHeaderBytes,
  );
}

/**
 * The log that a node would read from its disk if it restarted now. Null if the log is damaged, as
 * it is after a fault has flipped a bit.
 */
export function storedLog(files: StoredFiles): LogView | null {
  const replay = replayLog(files, []);
  if (replay === null) {
    return null;
  }
  const { start, entries } = replay.image;
  return {
    start: start.index,
    last: start.index + entries.length,
    termAt: (index) => {
      if (index === start.index) {
        return start.term;
      }
      const firstIndex = start.index + 1;
      return entries[index - firstIndex]?.term ?? null;
    },
  };
}

function sectorOf(byte: number): number {
  return Math.floor(byte / sectorBytes);
}

/** Reads the log with the given bits flipped back. Returns null if it is damaged. */
function replayLog(files: StoredFiles, flipped: readonly FlippedBit[]): LogReplay | null {
  const replay = new LogReplay();
  try {
    for (const { number, path, bytes } of readSegments(files)) {
      for (const { byte, bit } of flipped.filter((flip) => flip.path === path)) {
        bytes[byte] = (bytes[byte] ?? 0) ^ (1 << bit);
      }
      replay.add(number, path, bytes);
    }
    replay.finish();
    return replay;
  } catch (error) {
    if (error instanceof ChaosError && error.code === 'corrupt-log') {
      return null;
    }
    throw error;
  }
}

/** Returns the log's segments in order. */
function readSegments(
  files: StoredFiles,
): { readonly number: number; readonly path: string; readonly bytes: Uint8Array }[] {
  return liveSegmentNumbers(files.names(simulatedDirectory)).map((number) => {
    const path = segmentPath(number);
    return { number, path, bytes: files.content(path) ?? new Uint8Array(0) };
  });
}

function segmentPath(number: number): string {
  return `${simulatedDirectory}/${segmentNameOf(number)}`;
}
