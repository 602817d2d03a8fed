import type { Message } from './messages.ts';
import type { State } from './state.ts';

/**
 * The maximum amount by which a term or index in a message may exceed this node's own. At a million
 * entries per second, a cluster would take nine years to advance this far. Without the limit, a
 * single bogus message could push a node to the largest safe integer, after which it could never
 * start an election or append an entry again.
 */
const maxTermOrIndexJump = 0x1_0000_0000_0000;

/** Whether a message's terms and indices are plausible for this node's cluster. */
export function isPlausible({ term, log }: State, message: Message): boolean {
  if (message.term > term + maxTermOrIndexJump) {
    return false;
  }

  const maxIndex = log.last + maxTermOrIndexJump;
  switch (message.kind) {
    case 'request-prevote':
    case 'request-vote':
      return message.lastLogIndex <= maxIndex && message.lastLogTerm <= message.term;
    case 'append-entries':
      return message.prevLogIndex <= maxIndex && message.entries.every((entry) => entry.term <= message.term);
    case 'commit':
      return message.commitIndex <= maxIndex;
    case 'append-accepted':
      return message.matchIndex <= maxIndex;
    case 'install-snapshot': {
      const { index, term: snapshotTerm, position } = message.snapshot;
      // A snapshot's term normally cannot exceed the message's term. However, a deposed leader that
      // finishes sending a snapshot puts term 0 in its messages. So also accept a snapshot whose
      // term is at most this node's own.
      return index <= maxIndex && snapshotTerm <= Math.max(message.term, term) && position <= index;
    }
    default:
      return true;
  }
}
