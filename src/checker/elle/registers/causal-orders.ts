// Infers the order of writes that causal consistency requires.
//
// A transaction *knows* the transactions in its causal past. For example, A writes `x = 1` and
// `y = 1`, B reads `y = 1` and writes `z = 1`, and C reads `z = 1` and `x = 2`. C knows A through
// B, and yet did not read A's x. So x = 1 must precede x = 2.
//
// To store what each transaction knows, the transactions are split into *chains*, in which each
// knows all earlier ones. Whoever knows one transaction of a chain then knows the chain up to
// there, so one position for each chain is enough: a vector clock.
//
// The graph's first nodes are the transactions. Any further nodes only connect them.

import { binarySearch } from '../../../base/binary-search.ts';
import { groupInts, type IntGroups } from '../../../base/int-groups.ts';
import { IntList } from '../../../base/int-list.ts';
import { type Graph, targetOf } from '../cycles/graph.ts';
import { none } from '../versions.ts';
import type { Accesses } from './accesses.ts';
import type { SearchBudget } from './order-search.ts';
import { WriteOrders } from './read-axioms.ts';

/**
 * The maximum number of chains that one pass over the graph handles. This bounds memory use, since
 * a pass needs one integer per node for each chain.
 */
const maxChainsPerPass = 64;

/**
 * Infers which writes must precede which others under causal consistency (Biswas and Enea 2019).
 * Transaction B *knows* transaction A if a path of reads-from and session-order edges leads from A
 * to B. If B knows that A wrote a key but reads a different write of that key, A's write must be
 * the earlier one.
 *
 * The transactions are first split into `k` causally ordered chains, such as sessions. The cost is
 * then `n * k` steps for `n` graph nodes (the AWDIT algorithm of Møldrup and Pavlogiannis 2025).
 * Returns null if the budget runs out.
 *
 * `sorted` lists all nodes in topological order. `sessions` maps each transaction to its
 * predecessor in the same session, or `none`.
 */
export function causalOrders(
  accesses: Accesses,
  graph: Graph,
  sorted: Int32Array,
  sessions: Int32Array,
  budget: SearchBudget,
): WriteOrders | null {
  const chains = buildChains(accesses, sorted, sessions);
  if (chains.count * (graph.edges.length + accesses.reads.length) > budget.steps) {
    return null;
  }

  const orders = new WriteOrders();
  const clocks = new Int32Array(Math.min(chains.count, maxChainsPerPass) * sorted.length);
  for (let first = 0; first < chains.count; first += maxChainsPerPass) {
    if (budget.deadlineReached()) {
      return null;
    }
    const width = Math.min(maxChainsPerPass, chains.count - first);
    const pass = { chains, first, width, clocks: clocks.fill(0) };
    computeVectorClocks(pass, graph, sorted);
    inferWriteOrders(pass, accesses, orders);
  }
  return orders;
}

/**
 * A partition of the transactions into chains. Within a chain, each transaction either comes next
 * in the previous one's session or read from it. It therefore causally depends on all earlier
 * transactions in its chain.
 */
interface Chains {
  readonly count: number;
  /** Each transaction's chain. */
  readonly chainOf: Int32Array;
  /** Each transaction's position in its chain, from 1. */
  readonly positions: Int32Array;
  /** Each chain's transactions, in order. */
  readonly transactions: IntGroups;
}

/** One pass over the graph, which handles the `width` chains from number `first` on. */
interface Pass {
  readonly chains: Chains;
  readonly first: number;
  readonly width: number;
  /**
   * A row for each node, with a column for each of these chains: the position of the chain's latest
   * transaction that the node knows, or 0. A transaction knows itself.
   */
  readonly clocks: Int32Array;
}

/**
 * The writes of a pass's chains, as rows sorted by key, then by chain, then by position in the
 * chain.
 */
interface WriteTable {
  /** The rows of key `k` are the range [`keyStarts[k]`, `keyStarts[k + 1]`). */
  readonly keyStarts: Int32Array;
  readonly versions: Int32Array;
  /** For each row, the chain of its writer, and the writer's position in it. */
  readonly chains: Int32Array;
  readonly positions: Int32Array;
  /** For each row, the row after the last one with the same key and chain. */
  readonly groupEnds: Int32Array;
}

/**
 * Partitions the transactions into chains. A transaction extends the chain of its session
 * predecessor. If that chain has already been extended, it extends the chain of a transaction it
 * read from, or else starts a new chain.
 */
function buildChains(accesses: Accesses, sorted: Int32Array, sessions: Int32Array): Chains {
  const { transactionCount, readStarts, reads, writers } = accesses;
  const inOrder = sorted.filter((node) => node < transactionCount);
  const chainOf = new Int32Array(transactionCount);
  const positions = new Int32Array(transactionCount);
  const isFollowed = new Uint8Array(transactionCount);
  const endsChain = (transaction: number): boolean => transaction !== none && isFollowed[transaction] === 0;

  let count = 0;
  for (const transaction of inOrder) {
    let predecessor = sessions[transaction]!;
    for (let i = readStarts[transaction]!; i < readStarts[transaction + 1]! && !endsChain(predecessor); i++) {
      const state = reads[i]!;
      predecessor = writers[state]!;
    }

    if (endsChain(predecessor)) {
      isFollowed[predecessor] = 1;
      chainOf[transaction] = chainOf[predecessor]!;
      positions[transaction] = positions[predecessor]! + 1;
    } else {
      chainOf[transaction] = count++;
      positions[transaction] = 1;
    }
  }

  const chainIds = inOrder.map((transaction) => chainOf[transaction]!);
  return { count, chainOf, positions, transactions: groupInts(count, chainIds, inOrder) };
}

/**
 * Fills the clocks of a pass. In topological order, each node passes what it knows to its
 * successors.
 */
function computeVectorClocks(
  { chains, first, width, clocks }: Pass,
  { starts, edges }: Graph,
  sorted: Int32Array,
): void {
  const { chainOf, positions } = chains;
  for (const node of sorted) {
    const row = node * width;
    const isTransaction = node < chainOf.length;
    const ownColumn = isTransaction ? chainOf[node]! - first : none;
    if (ownColumn >= 0 && ownColumn < width) {
      clocks[row + ownColumn] = positions[node]!;
    }

    for (let i = starts[node]!; i < starts[node + 1]!; i++) {
      const successorRow = targetOf(edges[i]!) * width;
      for (let column = 0; column < width; column++) {
        const position = clocks[row + column]!;
        if (position > clocks[successorRow + column]!) {
          clocks[successorRow + column] = position;
        }
      }
    }
  }
}

/**
 * Infers the order of writes from the vector clocks. For each read of a key and each chain, finds
 * the chain's latest write to that key in the reader's causal past. If the read returned a
 * different write, the one found must precede it.
 */
function inferWriteOrders(pass: Pass, accesses: Accesses, orders: WriteOrders): void {
  const { transactionCount, readStarts, reads, writers, keys } = accesses;
  const table = buildWriteTable(pass, accesses);

  const inferFromRead = (reader: number, state: number): void => {
    const writer = writers[state]!;
    const key = keys[state]!;
    for (let row = table.keyStarts[key]!; row < table.keyStarts[key + 1]!; row = table.groupEnds[row]!) {
      const chain = table.chains[row]!;
      // The reader itself does not count, because its writes follow its reads.
      const selfOffset = pass.chains.chainOf[reader] === chain ? 1 : 0;
      const knownToReader = clockOf(pass, reader, chain) - selfOffset;

      // `state` is the value that was read. Writes that its writer knew are already ordered before
      // it, and need no new edge.
      const knownToWriter = writer === none ? 0 : clockOf(pass, writer, chain);
      if (knownToReader <= knownToWriter) {
        continue;
      }

      const latest = latestRowUpTo(table, row, knownToReader);
      if (latest !== none && table.versions[latest] !== state && table.positions[latest]! > knownToWriter) {
        orders.add(table.versions[latest]!, state, reader);
      }
    }
  };

  for (let reader = 0; reader < transactionCount; reader++) {
    for (let i = readStarts[reader]!; i < readStarts[reader + 1]!; i++) {
      inferFromRead(reader, reads[i]!);
    }
  }
}

function clockOf({ clocks, first, width }: Pass, node: number, chain: number): number {
  return clocks[node * width + chain - first]!;
}

/**
 * Among the rows of one key and chain, which begin at `start`, returns the last one at or before
 * `maxPosition`, or `none`.
 */
function latestRowUpTo({ positions, groupEnds }: WriteTable, start: number, maxPosition: number): number {
  const firstLater = binarySearch(start, groupEnds[start]!, (row) => positions[row]! > maxPosition);
  return firstLater === start ? none : firstLater - 1;
}

function buildWriteTable(pass: Pass, accesses: Accesses): WriteTable {
  const { starts: keyStarts, members: versions } = writesByKey(pass, accesses);
  const writers = versions.map((version) => accesses.writers[version]!);
  const chains = writers.map((writer) => pass.chains.chainOf[writer]!);
  const positions = writers.map((writer) => pass.chains.positions[writer]!);

  const groupEnds = new Int32Array(versions.length);
  for (let key = 0; key < accesses.keyCount; key++) {
    const end = keyStarts[key + 1]!;
    for (let row = end - 1; row >= keyStarts[key]!; row--) {
      const groupContinues = row + 1 < end && chains[row] === chains[row + 1];
      groupEnds[row] = groupContinues ? groupEnds[row + 1]! : row + 1;
    }
  }
  return { keyStarts, versions, chains, positions, groupEnds };
}

/** For each key, returns the versions that the chains of a pass wrote, chain by chain. */
function writesByKey({ chains, first, width }: Pass, accesses: Accesses): IntGroups {
  const { writeStarts, writes, keys, keyCount } = accesses;
  const { starts, members } = chains.transactions;
  const writtenKeys = new IntList();
  const versions = new IntList();
  for (const writer of members.subarray(starts[first], starts[first + width])) {
    for (let i = writeStarts[writer]!; i < writeStarts[writer + 1]!; i++) {
      const version = writes[i]!;
      writtenKeys.push(keys[version]!);
      versions.push(version);
    }
  }
  return groupInts(keyCount, writtenKeys.view(), versions.view());
}
