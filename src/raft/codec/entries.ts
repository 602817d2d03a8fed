// The encoding of log entries and of a snapshot's metadata, which is the same on disk and on the
// wire. The order of kinds and fields is part of both formats.

import type {
  Configuration,
  Entry,
  SessionLimits,
  SessionRecord,
  SessionStamp,
  SnapshotMeta,
} from '../protocol/messages.ts';
import { type Codec, enumOf, list, oneOf, optional, payload, record, text, u53 } from './values.ts';

const stampNumbers = record<SessionStamp>((field) => ({
  session: field(u53),
  sequence: field(u53),
  acknowledged: field(u53),
}));
const predecessor = optional(u53);

/**
 * Encodes a message's stamp. The stamp is null for a message outside a session. `acknowledged` is
 * the sequence number up to which the client has its responses, and `after` is that of a message
 * that this one must follow.
 */
export const stamp = optional<SessionStamp>({
  minBytes: stampNumbers.minBytes + predecessor.minBytes,
  write: (writer, value) => {
    stampNumbers.write(writer, value);
    predecessor.write(writer, value.after ?? null);
  },
  read: (reader) => {
    const { session, sequence, acknowledged } = stampNumbers.read(reader);
    const after = predecessor.read(reader);
    return after === null ? { session, sequence, acknowledged } : { session, sequence, acknowledged, after };
  },
});

export const sessionLimits = record<SessionLimits>((field) => ({
  maxSessions: field(u53),
  maxPendingMessages: field(u53),
}));

const memberRole = enumOf(['voter', 'learner', 'incoming', 'outgoing', 'demoted']);
export const configuration: Codec<Configuration> = list(
  record((field) => ({ id: field(text), address: field(text), role: field(memberRole) })),
);

export const entries: Codec<readonly Entry[]> = list(
  oneOf<Entry, 'kind'>('kind', {
    noop: (field) => ({ kind: 'noop', term: field(u53) }),
    message: (field) => ({ kind: 'message', term: field(u53), payload: field(payload), stamp: field(stamp) }),
    configuration: (field) => ({ kind: 'configuration', term: field(u53), configuration: field(configuration) }),
    session: (field) => ({ kind: 'session', term: field(u53), limits: field(sessionLimits) }),
    'log-id': (field) => ({ kind: 'log-id', term: field(u53), logId: field(u53) }),
  }),
);

/** For each message that a session remembers, its position among all delivered messages. */
const delivered = list(record((field) => ({ sequence: field(u53), position: field(u53) })));
const sessions = list(
  record<SessionRecord>((field) => ({
    id: field(u53),
    lastUsed: field(u53),
    maxPendingMessages: field(u53),
    acknowledged: field(u53),
    delivered: field(delivered),
  })),
);
export const snapshotMeta = record<SnapshotMeta>((field) => ({
  index: field(u53),
  term: field(u53),
  position: field(u53),
  configuration: field(configuration),
  sessions: field(sessions),
}));
