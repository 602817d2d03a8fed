import type { DiskFault } from '../../../base/ports/conditions.ts';
import type { FlippedBit } from '../../../system/observer.ts';
import { formatDelay, type HelperProcess } from './helper.ts';
import type { DiskReport } from './protocol.ts';

/**
 * Injects disk faults by intercepting the node's disk system calls. The node's program is started by a small launcher, which makes the kernel hand
 * those calls to a Perl helper (`node-image/disk-faults.pl`). The first call to any of these methods starts the helper, and must happen before the
 * node starts.
 */
export interface NodeDisk {
  /** Replaces the disk's current impairments with the given ones. */
  impair(impairments: readonly DiskFault[]): Promise<void>;
  /**
   * Makes the node's `call`-th disk system call from now, and all later ones, hang. For example, 1 blocks the very next call. Pass 0 to unblock them.
   */
  blockAtCall(call: number): Promise<void>;
  /** Makes all further disk system calls hang until the node restarts. */
  halt(): Promise<void>;
  /** Undoes the node's unsynced writes. Call this after the node has exited. */
  discardUnsynced(): Promise<void>;
  /** Flips a bit in the file that the node has synced most often, which is usually its log. Resolves to null if the node has written nothing. */
  flipBit(relativeOffset: number, bit: number): Promise<FlippedBit | null>;
  restoreBit(flipped: FlippedBit): Promise<void>;
  report(): Promise<DiskReport>;
}

export function nodeDisk({ request }: HelperProcess): NodeDisk {
  return {
    impair: async (impairments) => void (await request(['rules', ...impairments.map(formatRule)].join(' '))),
    blockAtCall: async (call) => void (await request(`stop ${call}`)),
    halt: async () => void (await request('halt')),
    discardUnsynced: async () => void (await request('lose')),
    flipBit: async (relativeOffset, bit) => {
      const [, byte, path] = /^(\d+) (.+)$/.exec(await request(`flip ${relativeOffset} ${bit}`)) ?? [];
      return path === undefined ? null : { path, byte: Number(byte), bit };
    },
    restoreBit: async ({ path, byte, bit }) => void (await request(`flip-back ${byte} ${bit} ${path}`)),
    report: async () => parseDiskReport(await request('counts')),
  };
}

function formatRule(impairment: DiskFault): string {
  switch (impairment.kind) {
    case 'full':
      return 'full';
    case 'error':
      return `error:${impairment.ratio}:${impairment.operations.join('+')}`;
    case 'slow':
      return `slow:${impairment.operations.join('+')}:${formatDelay(impairment.extra)}`;
  }
}

/** Parses the helper's response to `counts`. Missing counts are 0. */
export function parseDiskReport(line: string): DiskReport {
  const fields = line.split(' ');
  const counts = fields.slice(0, 10).map(Number);
  const [operations = 0, ENOSPC = 0, EIO = 0, slowed = 0, slowedS = 0] = counts;
  const [normalSyncs = 0, normalSyncsS = 0, lostWrites = 0, tornWrites = 0, errorsSinceStart = 0] = counts.slice(5);
  return {
    counters: {
      operations,
      refused: { ENOSPC, EIO },
      slowed,
      slowedNs: slowedS * 1e9,
      normalSyncs,
      normalSyncsNs: normalSyncsS * 1e9,
      flippedBits: 0,
      lostWrites,
      tornWrites,
    },
    errorsSinceStart,
    blockedCall: fields.slice(10).join(' ') || null,
  };
}
