// The encoding of the requests that a follower forwards to its leader, and of the responses. The
// order of kinds, codes and fields is part of the peer protocol.

import type { ClientRequest, ClientResponse, Request, RequestErrorCode, RequestReply } from '../protocol/messages.ts';
import { configuration, sessionLimits, stamp } from './entries.ts';
import { type Codec, enumOf, flag, list, oneOf, optional, payload, record, text, u53 } from './values.ts';

/**
 * The commit index at which the client read the members that it wants to change. It is unrelated to
 * Raft's ReadIndex reads.
 */
const readIndex = optional(u53);
const request = oneOf<Request, 'type'>('type', {
  // `stamp` is the message's session ID and sequence number, if any. A broadcast's `leaderTerm`
  // field is not encoded. It restricts a message to the leader of one term, and followers never
  // forward such messages.
  broadcast: (field) => ({ type: 'broadcast', stamp: field(stamp), payload: field(payload) }),
  'open-session': (field) => ({ type: 'open-session', limits: field(sessionLimits) }),
  'transfer-leadership': (field) => ({ type: 'transfer-leadership', to: field(text) }),
  'change-membership': (field) => ({
    type: 'change-membership',
    members: field(configuration),
    readIndex: field(readIndex),
    force: field(flag),
  }),
});
export const clientRequests = list(
  record<ClientRequest>((field) => ({ requestId: field(u53), request: field(request) })),
);

const errorCode = enumOf<RequestErrorCode>([
  'no-leader',
  'not-leader',
  'leadership-lost',
  'transferring',
  'transfer-failed',
  'not-a-voter',
  'change-in-progress',
  'leader-too-new',
  'overloaded',
  'change-replaced',
  'bad-membership',
  'not-caught-up',
  'membership-changed',
  'no-live-majority',
  'session-expired',
  'already-acknowledged',
  'deposed',
  'out-of-order',
  'overtaken',
]);

const success = record<RequestReply & { ok: true }>((field) => ({ ok: true, index: field(u53), position: field(u53) }));
const session = optional(u53);
const failure = record<RequestReply & { ok: false }>((field) => ({
  ok: false,
  code: field(errorCode),
  definite: field(flag),
}));

/** The `ok` flag, followed by the fields of a success or a failure. */
const reply: Codec<RequestReply> = {
  minBytes: 1 + failure.minBytes,
  write: (writer, value) => {
    flag.write(writer, value.ok);
    if (value.ok) {
      success.write(writer, value);
      session.write(writer, value.session ?? null);
    } else {
      failure.write(writer, value);
    }
  },
  read: (reader) => {
    if (!flag.read(reader)) {
      return failure.read(reader);
    }
    const fields = success.read(reader);
    const id = session.read(reader);
    return id === null ? fields : { ...fields, session: id };
  },
};

export const clientResponses = list(
  record<ClientResponse>((field) => ({ requestId: field(u53), reply: field(reply) })),
);
