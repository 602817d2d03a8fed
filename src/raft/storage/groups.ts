import { ByteReader, ByteWriter } from '../../base/bytes.ts';
import { ChaosError } from '../../base/errors.ts';
import { entries } from '../codec/entries.ts';
import { optional, orNull, record, text, u53 } from '../codec/values.ts';
import type { Write } from '../protocol/events.ts';
import type { NodeId } from '../protocol/messages.ts';
import type { LogStart } from '../protocol/state.ts';

/**
 * A log record: a group of writes that become durable together. The log is stored in a series of
 * files, called segments.
 *
 *   flags (u8) | optional checkpoint | writes, to the end of the record
 */
export interface WriteGroup {
  /**
   * Whether this is the last group in its segment. If so, the log continues in the next segment,
   * which already exists.
   */
  readonly sealsSegment: boolean;
  /**
   * The term, vote and last log index just before this group. Only the first group in each segment
   * has this checkpoint. It lets replay start at that segment once the earlier ones have been
   * deleted.
   */
  readonly checkpoint: Checkpoint | null;
  readonly writes: readonly LoggedWrite[];
}

export interface Checkpoint {
  readonly term: number;
  readonly votedFor: NodeId | null;
  readonly lastIndex: number;
}

/** A write as it is stored, without its sequence number (the field `write`). */
export type LoggedWrite = Omit<Write, 'write'>;

const votedFor = orNull(text, '');
const checkpointCodec = record<Checkpoint>((field) => ({
  term: field(u53),
  votedFor: field(votedFor),
  lastIndex: field(u53),
}));
const logStart = optional(record<LogStart>((field) => ({ index: field(u53), term: field(u53) })));
// A null `truncateFrom` is encoded as 0, because log indices start at 1.
const truncateFrom = orNull(u53, 0);
const writeCodec = record<LoggedWrite>((field) => ({
  term: field(u53),
  votedFor: field(votedFor),
  restartAfter: field(logStart),
  truncateFrom: field(truncateFrom),
  entries: field(entries),
}));

const sealsFlag = 1;
const checkpointFlag = 2;

/**
 * The size, in bytes, at which a write group is full. Further writes go into the next group. The
 * limit bounds a group's memory use and sync time.
 */
const maxGroupBytes = 1024 * 1024;

const groupWriter = new ByteWriter(64 * 1024);

/**
 * Encodes a prefix of these writes as a group, stopping once the group reaches `maxGroupBytes`.
 * `count` is the number of writes included. `writes` must not be empty.
 */
export function encodeGroup(
  writes: readonly Write[],
  checkpoint: Checkpoint | null,
): { readonly bytes: Uint8Array; readonly count: number } {
  const writer = groupWriter.clear().u8(checkpoint === null ? 0 : checkpointFlag);
  if (checkpoint !== null) {
    checkpointCodec.write(writer, checkpoint);
  }
  let count = 0;
  for (const write of writes) {
    writeCodec.write(writer, write);
    count += 1;
    if (writer.length >= maxGroupBytes) {
      break;
    }
  }
  return { bytes: writer.finish(), count };
}

/** Marks an encoded group as the last of its segment. */
export function sealGroup(group: Uint8Array): void {
  group[0] = group[0]! | sealsFlag;
}

/**
 * Decodes a group produced by `encodeGroup`. Payloads are views into `bytes`. Throws `malformed` if
 * the bytes are not a valid group.
 */
export function decodeGroup(bytes: Uint8Array): WriteGroup {
  const reader = new ByteReader(bytes);
  const flags = reader.u8();
  if (flags > (sealsFlag | checkpointFlag)) {
    throw new ChaosError('malformed', `invalid write group flags ${flags}`);
  }
  const checkpoint = (flags & checkpointFlag) === 0 ? null : checkpointCodec.read(reader);
  const writes: LoggedWrite[] = [];
  while (reader.remaining > 0) {
    writes.push(writeCodec.read(reader));
  }
  return { sealsSegment: (flags & sealsFlag) !== 0, checkpoint, writes };
}
