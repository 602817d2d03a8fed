import type { NetworkKind } from './actor.ts';

/**
 * The in-flight messages, stored as IDs at the end of a state array. Unordered networks keep the IDs sorted. An ordered network sorts them by channel
 * (a sender-receiver pair) and preserves send order within each channel.
 */
export interface ModelNetwork {
  /**
   * Puts a message on the network. `words` is the array that encodes a state, and its message IDs begin at index `start`. Like `deliver` and `lose`,
   * this modifies the array in place.
   */
  send(words: number[], start: number, envelope: number): void;
  deliver(words: number[], start: number, envelope: number): void;
  lose(words: number[], start: number, envelope: number): void;
  /**
   * Whether the message at index `at` may be delivered or lost next. On an ordered network, it must be the oldest in its channel. On an unordered
   * network, only the first of several identical messages qualifies, because the others would lead to the same state.
   */
  mayLeave(words: readonly number[], start: number, at: number): boolean;
}

/** Creates a network of the given kind. `channelOf` returns a message's channel number. */
export function networkOf(kind: NetworkKind, channelOf: (envelope: number) => number): ModelNetwork {
  switch (kind) {
    case 'unordered-nonduplicating':
      return { send: insertSorted, deliver: remove, lose: remove, mayLeave: isFirstOfEqual };
    case 'unordered-duplicating':
      return { send: insertOnce, deliver: () => undefined, lose: remove, mayLeave: isFirstOfEqual };
    case 'ordered':
      return {
        send: (words, start, envelope) => insertBehindChannel(words, start, envelope, channelOf),
        deliver: remove,
        lose: remove,
        mayLeave: (words, start, at) =>
          at === start || channelOf(words[at] as number) !== channelOf(words[at - 1] as number),
      };
  }
}

function insertSorted(words: number[], start: number, envelope: number): void {
  let at = words.length;
  words.push(envelope);
  while (at > start && (words[at - 1] as number) > envelope) {
    words[at] = words[at - 1] as number;
    at--;
  }
  words[at] = envelope;
}

/**
 * Puts a message on a duplicating network unless an identical message is already in flight. One copy is enough, because the network may deliver it
 * any number of times.
 */
function insertOnce(words: number[], start: number, envelope: number): void {
  if (words.indexOf(envelope, start) < 0) insertSorted(words, start, envelope);
}

function insertBehindChannel(
  words: number[],
  start: number,
  envelope: number,
  channelOf: (envelope: number) => number,
): void {
  const channel = channelOf(envelope);
  let at = words.length;
  words.push(envelope);
  while (at > start && channelOf(words[at - 1] as number) > channel) {
    words[at] = words[at - 1] as number;
    at--;
  }
  words[at] = envelope;
}

function remove(words: number[], start: number, envelope: number): void {
  let at = start;
  while (words[at] !== envelope) at++;
  for (; at < words.length - 1; at++) words[at] = words[at + 1] as number;
  words.pop();
}

function isFirstOfEqual(words: readonly number[], start: number, at: number): boolean {
  return at === start || words[at] !== words[at - 1];
}
