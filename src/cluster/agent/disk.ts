import type { DiscardedChange, DiskFault, LostWrite } from '../../base/ports/conditions.ts';
import { formatDelay, type HelperProcess } from './helper.ts';
import type { PacketFilter } from './packet-filter.ts';
import type { AgentHandlers, DiskReport, ScopedBreakpoint } from './protocol.ts';

/**
 * Injects disk faults by intercepting the node's disk system calls. The node's program is started
 * by a small launcher, which makes the kernel hand those calls to a Perl helper
 * (`node-image/disk-faults.pl`). The first call to any of these handlers starts the helper, and
 * must happen before the node starts.
 */
export function diskHandlers(
  { request }: HelperProcess,
  filter: PacketFilter,
): AgentHandlers<
  'disk' | 'stopDisk' | 'diskReport' | 'flipBit' | 'flipBack' | 'power' | 'takeDiscarded' | 'lostWrites'
> {
  return {
    disk: ({ impairments }) => request(['rules', ...impairments.map(formatRule)].join(' ')),
    stopDisk: ({ atCall }) => request(`stop ${atCall}`),
    diskReport: async () => parseDiskReport(await request('counts')),
    flipBit: async ({ relativeOffset, bit }) => {
      const [, byte, path] = /^(\d+) (.+)$/.exec(await request(`flip ${relativeOffset} ${bit}`)) ?? [];
      return path === undefined ? null : { path, byte: Number(byte), bit };
    },
    flipBack: ({ path, byte, bit }) => request(`flip-back ${byte} ${bit} ${path}`),
    // A power cut has three stages. `silent`, before the node is killed, halts the disk and drops
    // all packets. `off`, after the kill, undoes the unsynced writes, and returns the files that it
    // has spared. `on` lets packets through again.
    power: async ({ state, files = 'data' }) => {
      if (state === 'silent') {
        await request('halt');
      }
      await filter.dropAll(state !== 'on');
      return state === 'off' ? (await request(`lose ${files}`)).split('\t').filter(Boolean) : [];
    },
    takeDiscarded: async () => (await request('discarded')).split('\t').filter(Boolean).map(parseDiscarded),
    lostWrites: async ({ originMs }) =>
      (await request('lost'))
        .split('\t')
        .filter(Boolean)
        .map((line) => parseLostWrite(line, originMs)),
  };
}

/**
 * Handles watches. A watch records a node's file operations and output, or blocks the node at a
 * breakpoint, such as before its third `sync *.wal`.
 */
export function watchHandlers({ request }: HelperProcess): AgentHandlers<'watch' | 'takeEvents' | 'unwatch'> {
  const format = ({ when, nth = 1, scope, event, except = [] }: ScopedBreakpoint) => {
    const patterns = [event, ...except, ...(event.startsWith('create') ? [] : ['create *'])];
    return [when, nth, scope, ...patterns.map((pattern) => Buffer.from(pattern).toString('hex'))].join(' ');
  };
  return {
    watch: ({ watchId, peers, breakpoint }) =>
      request(`watch ${watchId} +${peers.join('+')} ${breakpoint === null ? '' : format(breakpoint)}`),
    takeEvents: async ({ watchId }) => (await request(`events ${watchId}`)).split('\t').filter(Boolean),
    unwatch: ({ watchId }) => request(`unwatch ${watchId}`),
  };
}

/** Formats a fault for the helper's `rules` request, such as `error:0.5:write+fdatasync`. */
function formatRule(diskFault: DiskFault): string {
  const once = 'isOnce' in diskFault && diskFault.isOnce ? 'once:' : '';
  switch (diskFault.kind) {
    case 'full':
      return `${once}full`;
    case 'error':
      return `${once}error:${diskFault.ratio}:${diskFault.operations.join('+')}`;
    case 'slow':
      return `slow:${diskFault.operations.join('+')}:${formatDelay(diskFault.extra)}`;
  }
}

/** Parses an item of the helper's response to `discarded`, such as `write 2 /data/wal`. */
function parseDiscarded(item: string): DiscardedChange {
  const [operation, count, ...words] = item.split(' ');
  return { operation: operation as 'write' | 'torn-write' | 'truncate', path: words.join(' '), count: Number(count) };
}

/**
 * Parses the helper's record of a write that a power cut has undone. Its times are Unix times in
 * seconds, and become nanoseconds since `originMs`. The type `LostWrite` explains the fields.
 */
function parseLostWrite(line: string, originMs: number): LostWrite {
  const [readBack, path = '', data = '', ...numbers] = line.split(',');
  const [cutS = 0, timeS = 0, bytes = 0, isSyncing = 0, ...syncTimesS] = numbers.map(Number);
  const toNs = (unixS: number): number => Math.round((unixS * 1e3 - originMs) * 1e6);
  const [failedSyncNs, otherSyncNs, nextSyncNs] = syncTimesS.map((unixS) => (unixS === 0 ? undefined : toNs(unixS)));
  return {
    path: Buffer.from(path, 'hex').toString(),
    timeNs: toNs(timeS),
    cutNs: toNs(cutS),
    bytes,
    data: Buffer.from(data, 'hex').toString('latin1'),
    isSyncing: isSyncing === 1,
    failedSyncNs,
    otherSyncNs,
    nextSyncNs,
    isReadBack: readBack === 'unknown' ? null : readBack === 'yes',
  };
}

/** Parses the helper's response to `counts`. Missing counts are 0. */
export function parseDiskReport(line: string): DiskReport {
  // Eight numbers are followed by a description of the system call that `stopDisk` has blocked, if
  // any.
  const fields = line.split(' ');
  const counts = fields.slice(0, 8).map(Number);
  const [operations = 0, ENOSPC = 0, EIO = 0, slowed = 0, slowedS = 0] = counts;
  const [normalSyncs = 0, normalSyncsS = 0, errorsSinceStart = 0] = counts.slice(5);
  return {
    counters: {
      operations,
      refused: { ENOSPC, EIO },
      slowed,
      slowedNs: slowedS * 1e9,
      normalSyncs,
      normalSyncsNs: normalSyncsS * 1e9,
      flippedBits: 0,
    },
    errorsSinceStart,
    blockedCall: fields.slice(8).join(' ') || null,
  };
}
