import type { NetworkKind } from './actor.ts';

/**
 * The model checker's network. A state of the model is encoded as an array of numbers, which ends
 * with the IDs of the in-flight messages. An ID, called `envelope` below, stands for a message
 * together with its sender and receiver.
 *
 * Unordered networks keep the IDs sorted. An ordered network sorts them by channel (a
 * sender-receiver pair) and preserves send order within each channel.
 *
 * Keeping the messages sorted puts identical messages, or those of one channel, side by side.
 */
export interface ModelNetwork {
  /**
   * Puts a message on the network. `words` is the array that encodes a state, and its message IDs
   * begin at index `start`. Like `deliver` and `drop`, this modifies the array in place.
   */
  send(words: number[], start: number, envelope: number): void;
  deliver(words: number[], start: number, envelope: number): void;
  drop(words: number[], start: number, envelope: number): void;
  /**
   * Whether the message at index `index` may be delivered or lost next. On an ordered network, it
   * must be the oldest in its channel. On an unordered network, only the first of several identical
   * messages qualifies, because the others would lead to the same state.
   */
  isDeliverable(words: readonly number[], start: number, index: number): boolean;
}

/** Creates a network of the given kind. `channelOf` returns a message's channel number. */
export function createModelNetwork(kind: NetworkKind, channelOf: (envelope: number) => number): ModelNetwork {
  switch (kind) {
    case 'unordered-nonduplicating':
      return { send: insertSorted, deliver: remove, drop: remove, isDeliverable: isFirstDuplicate };
    case 'unordered-duplicating':
      return { send: insertIfAbsent, deliver: () => undefined, drop: remove, isDeliverable: isFirstDuplicate };
    case 'ordered':
      return {
        send: (words, start, envelope) => appendToChannel(words, start, envelope, channelOf),
        deliver: remove,
        drop: remove,
        isDeliverable: (words, start, index) =>
          index === start || channelOf(words[index]!) !== channelOf(words[index - 1]!),
      };
  }
}

function insertSorted(words: number[], start: number, envelope: number): void {
  let index = words.length;
  words.push(envelope);
  while (index > start && words[index - 1]! > envelope) {
    words[index] = words[index - 1]!;
    index--;
  }
  words[index] = envelope;
}

/**
 * Puts a message on a duplicating network unless an identical message is already in flight. One
 * copy is enough, because the network may deliver it any number of times.
 */
function insertIfAbsent(words: number[], start: number, envelope: number): void {
  if (words.indexOf(envelope, start) < 0) {
    insertSorted(words, start, envelope);
  }
}

/** Inserts a message behind all others of its channel. */
function appendToChannel(
  words: number[],
  start: number,
  envelope: number,
  channelOf: (envelope: number) => number,
): void {
  const channel = channelOf(envelope);
  let index = words.length;
  words.push(envelope);
  while (index > start && channelOf(words[index - 1]!) > channel) {
    words[index] = words[index - 1]!;
    index--;
  }
  words[index] = envelope;
}

/** Removes the first copy of a message, which must be in flight. */
function remove(words: number[], start: number, envelope: number): void {
  let index = start;
  while (words[index] !== envelope) {
    index++;
  }
  for (; index < words.length - 1; index++) {
    words[index] = words[index + 1]!;
  }
  words.pop();
}

function isFirstDuplicate(words: readonly number[], start: number, index: number): boolean {
  return index === start || words[index] !== words[index - 1];
}
