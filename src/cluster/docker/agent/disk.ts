import type { DiskImpairment } from '../../../base/ports/conditions.ts';
import type { FlippedBit } from '../../../system/observer.ts';
import { delayInWords, type Helper } from './helper.ts';
import type { DiskReport } from './protocol.ts';

/**
 * Injects disk faults by intercepting the node's disk system calls. The node's program is started by a small launcher, which makes the kernel hand
 * those calls to a Perl helper (`node-image/disk-faults.pl`). The first call to any of these methods starts the helper, and must happen before the
 * node starts.
 */
export interface NodeDisk {
  /** Replaces the disk's current impairments with the given ones. */
  impair(impairments: readonly DiskImpairment[]): Promise<void>;
  /**
   * Makes the node's `call`-th disk system call from now, and all later ones, hang. For example, 1 blocks the very next call. Pass 0 to unblock them.
   */
  stopAt(call: number): Promise<void>;
  /** Makes all further disk system calls hang until the node restarts. */
  halt(): Promise<void>;
  /** Undoes the node's unsynced writes. Call this after the node has exited. */
  lose(): Promise<void>;
  /** Flips a bit in the file that the node has synced most often, which is usually its log. Resolves to null if the node has written nothing. */
  flip(share: number, bit: number): Promise<FlippedBit | null>;
  flipBack(flipped: FlippedBit): Promise<void>;
  report(): Promise<DiskReport>;
}

export function nodeDisk({ ask }: Helper): NodeDisk {
  return {
    impair: async (impairments) => void (await ask(['rules', ...impairments.map(ruleOf)].join(' '))),
    stopAt: async (call) => void (await ask(`stop ${call}`)),
    halt: async () => void (await ask('halt')),
    lose: async () => void (await ask('lose')),
    flip: async (share, bit) => {
      const [, byte, path] = /^(\d+) (.+)$/.exec(await ask(`flip ${share} ${bit}`)) ?? [];
      return path === undefined ? null : { path, byte: Number(byte), bit };
    },
    flipBack: async ({ path, byte, bit }) => void (await ask(`flip-back ${byte} ${bit} ${path}`)),
    report: async () => diskReportOf(await ask('counts')),
  };
}

function ruleOf(impairment: DiskImpairment): string {
  switch (impairment.kind) {
    case 'full':
      return 'full';
    case 'error':
      return `error:${impairment.ratio}:${impairment.operations.join('+')}`;
    case 'slow':
      return `slow:${impairment.operations.join('+')}:${delayInWords(impairment.extra)}`;
  }
}

/** Parses the helper's answer to `counts`. Missing counts are 0. */
export function diskReportOf(line: string): DiskReport {
  const words = line.split(' ');
  const [operations = 0, ENOSPC = 0, EIO = 0, slowed = 0, slowedS = 0, soundSyncs = 0, soundSyncsS = 0, ...more] = words
    .slice(0, 10)
    .map(Number);
  const [lostWrites = 0, tornWrites = 0, refusedInLife = 0] = more;
  return {
    counters: {
      operations,
      refused: { ENOSPC, EIO },
      ...{ slowed, slowedNs: slowedS * 1e9, soundSyncs, soundSyncsNs: soundSyncsS * 1e9 },
      ...{ flippedBits: 0, lostWrites, tornWrites },
    },
    refusedInLife,
    stoppedAt: words.slice(10).join(' ') || null,
  };
}
