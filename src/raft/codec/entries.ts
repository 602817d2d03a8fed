import type { Configuration, Entry, SessionRecord, SnapshotMeta, Stamp } from '../protocol/messages.ts';
import { type Codec, list, oneOf, optional, payload, record, text, u53, word } from './values.ts';

/** The codec for a message's optional stamp. The encoding is the same on disk and on the wire. */
export const stamp = optional(
  record<Stamp>((take) => ({ session: take(u53), sequence: take(u53), acknowledged: take(u53) })),
);

const standing = word(['voter', 'learner', 'incoming', 'outgoing', 'demoted']);
export const configuration: Codec<Configuration> = list(
  record((take) => ({ id: take(text), address: take(text), standing: take(standing) })),
);

export const entries: Codec<readonly Entry[]> = list(
  oneOf<Entry, 'kind'>('kind', {
    noop: (take) => ({ kind: 'noop', term: take(u53) }),
    message: (take) => ({ kind: 'message', term: take(u53), payload: take(payload), stamp: take(stamp) }),
    configuration: (take) => ({ kind: 'configuration', term: take(u53), configuration: take(configuration) }),
    session: (take) => ({ kind: 'session', term: take(u53) }),
    beginning: (take) => ({ kind: 'beginning', term: take(u53), logId: take(u53) }),
  }),
);

const delivered = list(record((take) => ({ sequence: take(u53), position: take(u53) })));
const sessions = list(
  record<SessionRecord>((take) => ({
    id: take(u53),
    lastUsed: take(u53),
    acknowledged: take(u53),
    delivered: take(delivered),
  })),
);
export const snapshotMeta = record<SnapshotMeta>((take) => ({
  index: take(u53),
  term: take(u53),
  position: take(u53),
  configuration: take(configuration),
  sessions: take(sessions),
}));
