// Finds the request that caused an element, such as an order that a client added, to be duplicated
// or lost. A typical cause is a retry after a lost response. It matches known patterns against the
// messages from traffic.ts, and blames nothing if none fits.

import { effectOf, hasStatusClass } from './content.ts';
import type { TracedMessage } from './traffic.ts';

/** A message, and what became of it. Times are in nanoseconds since the run began. */
export interface Transmission {
  readonly message: TracedMessage;
  readonly sender: string;
  readonly receiver: string;
  readonly sentNs: number;
  /** Null if the receiver has not read the message. */
  arrivedNs: number | null;
  /** For a request, the response that its receiver sent. */
  response: Transmission | null;
  /** Whether the message mentions what the anomaly is about, or responds to one that does. */
  readonly isRelevant: boolean;
  /** The request that the sender was handling, if that is known. */
  readonly parent: Transmission | undefined;
}

/**
 * The request that caused an anomaly. `clause` says why, and is appended to the report's sentence
 * about that request. An example is ", and does not send it again".
 */
export interface TrafficCause {
  readonly request: Transmission;
  readonly clause: string;
}

/** A cause of an anomaly that is not a single message. `text` says what `node` did wrong. */
export interface Cause {
  readonly node: string;
  readonly timeNs: number;
  readonly text: string;
}

/** A request that was sent again, and its first attempt. */
interface Repetition {
  readonly first: Transmission;
  readonly repeat: Transmission;
}

/** Patterns for the first word of a request that only reads. */
const readVerbs = {
  http: ['get', 'head', 'options'],
  sql: ['select', 'show'],
  redisKeys: ['[hm]?get(all)?', 'h?exists', '[hsz]?scan', 'p?ttl', 'watch'],
  redisElements: ['sm?ismember', 'smembers', '[lxz](rev)?range\\w*', 'lpos', 'lindex', 'zscore'],
  redisSizes: ['[hlx]len', '[sz]card'],
};
const readRequest = new RegExp(`^(${Object.values(readVerbs).flat().join('|')})\\b`, 'i');

/** Whether the response to a request says that it changed nothing. */
function hadNoEffect({ response }: Transmission): boolean {
  const content = response?.message.content;
  return content?.kind === 'database-error' || hasStatusClass(content, 3, 4) || effectOf(content) === 'none';
}

export function isWrite({ message }: Transmission): boolean {
  return !readRequest.test(message.text);
}

/**
 * Finds the request that made an element take effect twice. `writes` are those that mention the
 * element, in the order in which they were sent.
 */
export function findDuplicateCause(writes: readonly Transmission[]): TrafficCause | null {
  const repeats = findRepeats(writes.filter(mayHaveChangedData));
  // Prefer a retry of an unanswered request. A service that receives a retry also repeats its
  // requests to the database, but those repeats are only consequences.
  const retry = repeats.find(({ first, repeat }) => !isAnsweredBefore(first, repeat));
  // A request that is repeated after it succeeded may well be harmless, so it is not blamed.
  const afterServerError = repeats.find(({ first }) => hasStatusClass(first.response?.message.content, 5));
  const blamed = retry ?? afterServerError;
  if (blamed === undefined) {
    return null;
  }
  return { request: blamed.repeat, clause: ` a second time: ${describeAttempt(blamed.first, blamed.repeat)}` };
}

/**
 * Finds the request that explains why an acknowledged element is missing. `writes` are as for
 * `findDuplicateCause`.
 */
export function findLossCause(writes: readonly Transmission[]): TrafficCause | null {
  const last = writes.at(-1);
  if (last === undefined) {
    return null;
  }

  // The sender may have given up because its retry ran into the effect of its own first attempt.
  // For example, a repeated INSERT fails because the row now exists.
  const repetition = findRepeats(writes).find(({ first, repeat }) => repeat === last && mayHaveChangedData(first));
  const first = repetition?.first;
  const answer = last.response?.message.text ?? '';
  if (first !== undefined && hadNoEffect(last) && !isAnsweredBefore(first, last)) {
    return {
      request: last,
      clause: ` a second time, gets ${answer}, and writes nothing more: ${describeAttempt(first, last)}`,
    };
  }

  // Or the last write was lost or refused, and never retried.
  if (last.arrivedNs === null) {
    return { request: last, clause: ', and does not send it again' };
  }
  const content = last.response?.message.content;
  const isRefused = content?.kind === 'database-error' || hasStatusClass(content, 4, 5);
  if (!isRefused || first !== undefined) {
    return null;
  }
  return { request: last, clause: `, gets ${answer}, and does not send it again` };
}

/**
 * Finds a client request that a node answered with success, although the database had not confirmed
 * the COMMIT for it. `statements` are the requests to the database, and `succeeded` are the client
 * requests to examine.
 */
export function findUnconfirmedCommit(
  statements: readonly Transmission[],
  succeeded: readonly Transmission[],
): Cause | null {
  for (const request of succeeded) {
    const response = request.response!;
    const commit = statements.findLast(({ parent, message }) => parent === request && /^commit\b/i.test(message.text));
    if (commit === undefined || (isAnsweredBefore(commit, response) && !hadNoEffect(commit))) {
      continue;
    }
    const outcome = isAnsweredBefore(commit, response) ? commit.response!.message.text : 'no response';
    const text = `${request.receiver} acknowledges ${request.message.text}, although its COMMIT got ${outcome}`;
    return { node: request.receiver, timeNs: response.sentNs, text };
  }
  return null;
}

export function mayHaveChangedData(request: Transmission): boolean {
  const { message, arrivedNs, response } = request;
  // Redis's INCR and DECR return the new value, so a reply of 0 does not mean that nothing changed.
  const isCounterUpdate = /^[hz]?(in|de)cr/i.test(message.text) && response?.message.content.kind === 'database-result';
  return arrivedNs !== null && (isCounterUpdate || !hadNoEffect(request));
}

const idOrTimestamp = /[\da-f][\da-fTZ:.-]{11,}/g;

/**
 * Pairs each request with the first equal one to the same receiver. Long identifiers and timestamps
 * may differ between attempts.
 */
function findRepeats(requests: readonly Transmission[]): Repetition[] {
  const shapeOf = ({ receiver, message }: Transmission): string =>
    `${receiver} ${message.text.replaceAll(idOrTimestamp, '#')}`;
  return requests.flatMap((request) => {
    const first = requests.find((other) => shapeOf(other) === shapeOf(request));
    return first === undefined || first === request ? [] : [{ first, repeat: request }];
  });
}

function isAnsweredBefore({ response }: Transmission, repeat: Transmission): boolean {
  return (response?.arrivedNs ?? Number.POSITIVE_INFINITY) <= repeat.sentNs;
}

/** Says what had become of the first attempt when the request was repeated. */
function describeAttempt(first: Transmission, repeat: Transmission): string {
  const { sender, receiver, response } = first;
  const attempt = sender === repeat.sender ? 'the first attempt' : `the same request from ${sender}`;
  if (response === null) {
    return `${receiver} also receives ${attempt}, and does not respond to it`;
  }
  const answer = `${receiver} answers ${attempt} with ${response.message.text}`;
  if (sender !== repeat.sender || isAnsweredBefore(first, repeat)) {
    return answer;
  }
  const fate = response.arrivedNs === null ? 'never reaches' : 'comes too late for';
  return `${answer}, but that response ${fate} ${sender}`;
}
