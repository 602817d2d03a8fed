import type { Message } from '../protocol/messages.ts';
import { entries, snapshotMeta } from './entries.ts';
import { answers, asked } from './requests.ts';
import { flag, oneOf, orNull, payload, u53 } from './values.ts';

// The codec for a nullable log index. Null is encoded as 0, because log indices start at 1.
const readIndex = orNull(u53, 0);

/** Messages between peers. The order of kinds and fields is part of the format. */
export const message = oneOf<Message, 'kind'>('kind', {
  'request-prevote': (take) => ({
    kind: 'request-prevote',
    term: take(u53),
    lastLogIndex: take(u53),
    lastLogTerm: take(u53),
  }),
  prevote: (take) => ({ kind: 'prevote', term: take(u53), granted: take(flag) }),
  'request-vote': (take) => ({
    kind: 'request-vote',
    term: take(u53),
    lastLogIndex: take(u53),
    lastLogTerm: take(u53),
    transfer: take(flag),
  }),
  vote: (take) => ({ kind: 'vote', term: take(u53), granted: take(flag) }),
  'append-entries': (take) => ({
    kind: 'append-entries',
    term: take(u53),
    prevLogIndex: take(u53),
    prevLogTerm: take(u53),
    leaderCommit: take(u53),
    round: take(u53),
    entries: take(entries),
  }),
  commit: (take) => ({ kind: 'commit', term: take(u53), commitIndex: take(u53) }),
  'append-accepted': (take) => ({ kind: 'append-accepted', term: take(u53), matchIndex: take(u53), round: take(u53) }),
  'append-rejected': (take) => ({
    kind: 'append-rejected',
    term: take(u53),
    prevLogIndex: take(u53),
    hintIndex: take(u53),
    hintTerm: take(u53),
    round: take(u53),
  }),
  'install-snapshot': (take) => ({
    kind: 'install-snapshot',
    term: take(u53),
    snapshot: take(snapshotMeta),
    offset: take(u53),
    data: take(payload),
    last: take(flag),
    round: take(u53),
  }),
  'snapshot-taken': (take) => ({
    kind: 'snapshot-taken',
    term: take(u53),
    index: take(u53),
    received: take(u53),
    round: take(u53),
    complete: take(flag),
  }),
  forward: (take) => ({ kind: 'forward', term: take(u53), asked: take(asked) }),
  'forward-answers': (take) => ({ kind: 'forward-answers', term: take(u53), answers: take(answers) }),
  'forward-read': (take) => ({ kind: 'forward-read', term: take(u53), requestId: take(u53) }),
  'read-index': (take) => ({ kind: 'read-index', term: take(u53), requestId: take(u53), index: take(readIndex) }),
  'timeout-now': (take) => ({ kind: 'timeout-now', term: take(u53) }),
});
