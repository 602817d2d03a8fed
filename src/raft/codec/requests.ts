import type { Answer, AnswerCode, ClientRequest, ClientResponse, Request } from '../protocol/messages.ts';
import { configuration, stamp } from './entries.ts';
import { type Codec, flag, list, oneOf, payload, record, text, u53, word } from './values.ts';

/** The codec for a client request that a follower forwards to its leader. */
const request = oneOf<Request, 'type'>('type', {
  // The `ofTerm` field is not encoded. It restricts a message to the leader of one term, and followers never forward such messages.
  broadcast: (take) => ({ type: 'broadcast', stamp: take(stamp), payload: take(payload) }),
  'open-session': () => ({ type: 'open-session' }),
  'transfer-leadership': (take) => ({ type: 'transfer-leadership', to: take(text) }),
  'change-membership': (take) => ({ type: 'change-membership', members: take(configuration) }),
});
export const asked = list(record<ClientRequest>((take) => ({ requestId: take(u53), request: take(request) })));

const code = word<AnswerCode>([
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
  'session-expired',
  'already-acknowledged',
  'deposed',
]);
const success = record<Answer & { ok: true }>((take) => ({ ok: true, index: take(u53), position: take(u53) }));
const refusal = record<Answer & { ok: false }>((take) => ({ ok: false, code: take(code), definite: take(flag) }));
const answer: Codec<Answer> = {
  leastBytes: 1 + refusal.leastBytes,
  write: (writer, value) => {
    flag.write(writer, value.ok);
    if (value.ok) success.write(writer, value);
    else refusal.write(writer, value);
  },
  read: (reader) => (flag.read(reader) ? success : refusal).read(reader),
};
export const answers = list(record<ClientResponse>((take) => ({ requestId: take(u53), answer: take(answer) })));
