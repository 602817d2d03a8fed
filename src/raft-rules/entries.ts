// Compares log entries by content. The rules do not use the protocol's own comparisons, so that a
// bug in the protocol cannot hide itself.

import type { Configuration, Entry, SessionStamp } from '../raft/protocol/messages.ts';

/** Whether two log entries have the same term and content. */
export function sameEntry(a: Entry, b: Entry | undefined): boolean {
  if (a === b) {
    return true;
  }
  if (b === undefined || a.term !== b.term) {
    return false;
  }
  if (a.kind === 'configuration') {
    return b.kind === a.kind && sameMembers(a.configuration, b.configuration);
  }
  if (a.kind === 'message') {
    return b.kind === a.kind && sameBytes(a.payload, b.payload) && sameStamp(a.stamp, b.stamp);
  }
  return b.kind === a.kind;
}

/** A stamp identifies a message within a client's session, so that retries can be recognized. */
export function sameStamp(a: SessionStamp | null, b: SessionStamp | null): boolean {
  if (a === null || b === null) {
    return a === b;
  }
  return a.session === b.session && a.sequence === b.sequence;
}

export function sameBytes(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && a.every((byte, index) => byte === b[index]);
}

function sameMembers(a: Configuration, b: Configuration): boolean {
  if (a.length !== b.length) {
    return false;
  }
  return a.every((member, index) => {
    const other = b[index];
    return member.id === other?.id && member.address === other.address && member.role === other.role;
  });
}
