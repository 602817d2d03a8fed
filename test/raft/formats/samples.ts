// The values in the golden files. A kind that is left out of a table is a type error. Fields of
// the same type have different values, so that swapping them changes the bytes.

import type {
  Entry,
  MemberRole,
  Message,
  Request,
  RequestErrorCode,
  RequestReply,
  SnapshotMeta,
} from '../../../src/raft/protocol/messages.ts';
import { type Frame, protocolVersion } from '../../../src/raft/transport/frames.ts';

type Table<T extends Record<Tag, string>, Tag extends string = 'kind'> = {
  readonly [Kind in T[Tag]]: readonly [Fields<T, Tag, Kind>, ...Fields<T, Tag, Kind>[]];
};
type Fields<T, Tag extends string, Kind> = Omit<Extract<T, Record<Tag, Kind>>, Tag>;

function samples<T extends Record<Tag, string>, Tag extends string = 'kind'>(
  tag: Tag,
  table: Table<T, Tag>,
): [T, ...T[]] {
  const rows = Object.entries<readonly object[]>(table);
  return rows.flatMap(([kind, all]) => all.map((fields) => ({ [tag]: kind, ...fields }))) as [T, ...T[]];
}

function allOf<Name extends string>(names: Record<Name, true>): Name[] {
  return Object.keys(names) as Name[];
}

const term = 2;
const round = 31;
const payload = Uint8Array.of(0, 1, 255);
const stamp = { session: 7, sequence: 5, acknowledged: 1 };
const limits = { maxSessions: 1000, maxPendingMessages: 100 };
const roles = allOf<MemberRole>({ voter: true, learner: true, incoming: true, outgoing: true, demoted: true });
const configuration = roles.map((role, index) => ({ id: `n${index + 1}`, address: `n${index + 1}:7000`, role }));

export const logId = 2 ** 53 - 2;
export const members = configuration.slice(0, 2);

export const entries = samples<Entry>('kind', {
  noop: [{ term }],
  'log-id': [{ term, logId }],
  message: [
    { term, payload, stamp: null },
    { term, payload, stamp },
    { term, payload, stamp: { ...stamp, sequence: 6, after: 5 } },
  ],
  configuration: [
    { term, configuration },
    { term, configuration: members },
  ],
  session: [{ term, limits }],
});

export const snapshot: SnapshotMeta = {
  index: 20,
  term,
  position: 12,
  configuration: members,
  sessions: [
    {
      id: 7,
      lastUsed: 19,
      maxPendingMessages: 100,
      acknowledged: 1,
      delivered: [
        { sequence: 2, position: 11 },
        { sequence: 3, position: 12 },
      ],
    },
  ],
};

/** A result with every kind of plain data. */
export const result = {
  primitives: [null, undefined, true, 1.5, -0, Number.NaN, Number.NEGATIVE_INFINITY, 2n ** 64n, 'ü'],
  objects: [payload, Buffer.from('buffer'), new Map([[1, 2]]), new Set([3]), new Date(4)],
};

const requests = samples<Request, 'type'>('type', {
  broadcast: [
    { payload, stamp },
    { payload, stamp: null },
  ],
  'open-session': [{ limits }],
  'transfer-leadership': [{ to: 'n2' }],
  'change-membership': [
    { members, readIndex: 9, force: false },
    { members, readIndex: null, force: true },
  ],
});

const codes = allOf<RequestErrorCode>({
  'no-leader': true,
  'not-leader': true,
  'leadership-lost': true,
  transferring: true,
  'transfer-failed': true,
  'not-a-voter': true,
  'change-in-progress': true,
  'leader-too-new': true,
  overloaded: true,
  'change-replaced': true,
  'bad-membership': true,
  'not-caught-up': true,
  'membership-changed': true,
  'no-live-majority': true,
  'session-expired': true,
  'already-acknowledged': true,
  deposed: true,
  'out-of-order': true,
  overtaken: true,
});
const replies: RequestReply[] = [
  { ok: true, index: 9, position: 8 },
  { ok: true, index: 9, position: 8, session: 7 },
  ...codes.map((code) => ({ ok: false as const, code, definite: code !== 'leadership-lost' })),
];

const [firstMessage, ...otherMessages] = samples<Message>('kind', {
  'request-prevote': [{ term, lastLogIndex: 9, lastLogTerm: 1 }],
  prevote: [{ term, granted: false }],
  'request-vote': [{ term, lastLogIndex: 9, lastLogTerm: 1, transfer: true }],
  vote: [{ term, granted: true }],
  'append-entries': [{ term, prevLogIndex: 9, prevLogTerm: 1, leaderCommit: 8, round, entries }],
  commit: [{ term, commitIndex: 9 }],
  'append-accepted': [
    { term, matchIndex: 9, round, applyLag: null },
    { term, matchIndex: 9, round, applyLag: { messages: 3, isFull: true, isRestoring: false } },
  ],
  'append-rejected': [{ term, prevLogIndex: 9, hintIndex: 8, hintTerm: 1, round }],
  'install-snapshot': [{ term, snapshot, offset: 64, data: payload, last: true, round }],
  'snapshot-ack': [{ term, index: 20, received: 67, complete: true, round }],
  forward: [{ term, requests: requests.map((request, index) => ({ requestId: 40 + index, request })) }],
  'forward-responses': [{ term, responses: replies.map((reply, index) => ({ requestId: 40 + index, reply })) }],
  'forward-read': [{ term, requestId: 40 }],
  'read-index': [
    { term, requestId: 40, index: 9 },
    { term, requestId: 40, index: null },
  ],
  'timeout-now': [{ term }],
});
const numbered = (message: Message) => ({ number: 50, message });

const hello = {
  version: protocolVersion,
  clusterId: 'räft',
  from: 'n1',
  to: 'n2',
  boot: 3,
  address: 'n1:7000',
  configurationIndex: 9,
  configurationTerm: term,
  directoryId: 61,
  incarnationIds: [62, 63],
  leaseGrantMs: 300,
};

export const frames = samples<Frame>('kind', {
  hello: [
    { ...hello, toDirectoryId: 64, toIncarnation: { count: 4, id: 65 }, logId, clientAddress: 'n1:80', foundersId: 66 },
    { ...hello, toDirectoryId: null, toIncarnation: null, logId: null, clientAddress: null, foundersId: null },
  ],
  understands: [{ newest: 70 }],
  refused: [{ reason: 'no member', isRemoved: true }],
  identify: [{ to: 'n2' }],
  ping: [{ sequence: 5 }],
  pong: [{ sequence: 5, directoryId: 64, peerDirectoryIds: new Map([['n1', 61]]) }],
  addresses: [{ members: [{ from: 'n3', boot: 2, address: 'm3:7000' }] }],
  fragment: [{ stream: 1, offset: 2, bytes: 3 }],
  message: [numbered(firstMessage), ...otherMessages.map(numbered)],
});
