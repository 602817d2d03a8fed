import type { ApplyLag, Message } from '../protocol/messages.ts';
import { entries, snapshotMeta } from './entries.ts';
import { clientRequests, clientResponses } from './requests.ts';
import { flag, oneOf, optional, orNull, payload, record, u53 } from './values.ts';

// The codec for a nullable log index. Null is encoded as 0, because log indices start at 1.
const readIndex = orNull(u53, 0);
const applyLag = optional(
  record<ApplyLag>((field) => ({ messages: field(u53), isFull: field(flag), isRestoring: field(flag) })),
);

/**
 * The binary codec for messages between peers. `protocol/messages.ts` explains their fields. The
 * order of kinds and fields is part of the format.
 */
export const message = oneOf<Message, 'kind'>('kind', {
  'request-prevote': (field) => ({
    kind: 'request-prevote',
    term: field(u53),
    lastLogIndex: field(u53),
    lastLogTerm: field(u53),
  }),
  prevote: (field) => ({ kind: 'prevote', term: field(u53), granted: field(flag) }),
  'request-vote': (field) => ({
    kind: 'request-vote',
    term: field(u53),
    lastLogIndex: field(u53),
    lastLogTerm: field(u53),
    transfer: field(flag),
  }),
  vote: (field) => ({ kind: 'vote', term: field(u53), granted: field(flag) }),
  'append-entries': (field) => ({
    kind: 'append-entries',
    term: field(u53),
    prevLogIndex: field(u53),
    prevLogTerm: field(u53),
    leaderCommit: field(u53),
    round: field(u53),
    entries: field(entries),
  }),
  commit: (field) => ({ kind: 'commit', term: field(u53), commitIndex: field(u53) }),
  'append-accepted': (field) => ({
    kind: 'append-accepted',
    term: field(u53),
    matchIndex: field(u53),
    round: field(u53),
    applyLag: field(applyLag),
  }),
  'append-rejected': (field) => ({
    kind: 'append-rejected',
    term: field(u53),
    prevLogIndex: field(u53),
    hintIndex: field(u53),
    hintTerm: field(u53),
    round: field(u53),
  }),
  'install-snapshot': (field) => ({
    kind: 'install-snapshot',
    term: field(u53),
    snapshot: field(snapshotMeta),
    offset: field(u53),
    data: field(payload),
    last: field(flag),
    round: field(u53),
  }),
  'snapshot-ack': (field) => ({
    kind: 'snapshot-ack',
    term: field(u53),
    index: field(u53),
    received: field(u53),
    round: field(u53),
    complete: field(flag),
  }),
  forward: (field) => ({ kind: 'forward', term: field(u53), requests: field(clientRequests) }),
  'forward-responses': (field) => ({ kind: 'forward-responses', term: field(u53), responses: field(clientResponses) }),
  'forward-read': (field) => ({ kind: 'forward-read', term: field(u53), requestId: field(u53) }),
  'read-index': (field) => ({ kind: 'read-index', term: field(u53), requestId: field(u53), index: field(readIndex) }),
  'timeout-now': (field) => ({ kind: 'timeout-now', term: field(u53) }),
});
