import { IntList } from '../../int-list.ts';
import { buildGraph, type Graph, targetOf } from '../cycles/graph.ts';
import { none } from '../versions.ts';
import type { Accesses } from './accesses.ts';
import type { SearchBudget } from './order-search.ts';
import { WriteOrders } from './read-axioms.ts';

/**
 * The maximum number of chains (sequences of causally ordered transactions) handled in one pass
 * over the graph. This bounds memory use, since a pass needs one integer per node for each chain.
 */
const maxChainsPerPass = 64;

/**
 * Infers which writes must precede which others under causal consistency (Biswas and Enea 2019).
 * Transaction B *knows* transaction A if a path of reads-from and session-order edges leads from A
 * to B. If B knows that A wrote a key but reads a different write of that key, A's write must be
 * the earlier one.
 *
 * The transactions are first split into `k` causally ordered chains, such as sessions. The cost is
 * then `n * k` steps for `n` graph nodes (AWDIT, Møldrup and Pavlogiannis 2025). Returns null if
 * the budget runs out.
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
    computeVectorClocks(clocks.fill(0), width, first, chains, graph, sorted);
    inferWriteOrders(clocks, width, first, chains, accesses, orders);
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
  /**
   * `chains` maps each transaction to its chain, and `positions` to its one-based position in that
   * chain.
   */
  readonly chains: Int32Array;
  readonly positions: Int32Array;
  /**
   * The transactions in each causal chain (a sequence in which each transaction depends on the
   * previous one), in order.
   */
  readonly members: Graph;
}

/**
 * Partitions the transactions into chains. A transaction extends the chain of its session
 * predecessor. If that chain has already been extended, it extends the chain of a transaction it
 * read from, or else starts a new chain.
 */
function buildChains({ readStarts, reads, writers }: Accesses, sorted: Int32Array, sessions: Int32Array): Chains {
  const transactions = readStarts.length - 1;
  const chains = new Int32Array(transactions);
  const positions = new Int32Array(transactions);
  const isFollowed = new Uint8Array(transactions);
  let count = 0;
  for (const node of sorted) {
    if (node >= transactions) {
      continue;
    }
    let last = sessions[node]!;
    for (let i = readStarts[node]!; i < readStarts[node + 1]!; i++) {
      if (last !== none && isFollowed[last] === 0) {
        break;
      }
      last = writers[reads[i]!]!;
    }
    const extendsChain = last !== none && isFollowed[last] === 0;
    if (extendsChain) {
      isFollowed[last] = 1;
    }
    chains[node] = extendsChain ? chains[last]! : count++;
    positions[node] = extendsChain ? positions[last]! + 1 : 1;
  }
  const inOrder = sorted.filter((node) => node < transactions);
  const chainIds = inOrder.map((transaction) => chains[transaction]!);
  return { count, chains, positions, members: buildGraph(count, chainIds, inOrder) };
}

/**
 * Computes a vector clock for each node. Its entry for a chain is the position of the chain's
 * latest transaction in the node's causal past, or 0 if there is none.
 */
function computeVectorClocks(
  clocks: Int32Array,
  width: number,
  first: number,
  { chains, positions }: Chains,
  { starts, edges }: Graph,
  sorted: Int32Array,
): void {
  for (const node of sorted) {
    const column = node < chains.length ? chains[node]! - first : none;
    if (column >= 0 && column < width) {
      clocks[node * width + column] = positions[node]!;
    }
    for (let i = starts[node]!; i < starts[node + 1]!; i++) {
      const to = targetOf(edges[i]!) * width;
      for (let chain = 0; chain < width; chain++) {
        const position = clocks[node * width + chain]!;
        if (position > clocks[to + chain]!) {
          clocks[to + chain] = position;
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
function inferWriteOrders(
  clocks: Int32Array,
  width: number,
  first: number,
  chains: Chains,
  accesses: Accesses,
  orders: WriteOrders,
): void {
  const { readStarts, reads, writers, keys, keyCount } = accesses;
  const initial = writers.length - keyCount;
  const rows = writesByChain(chains, first, width, accesses);
  const ends = groupEnds(rows, chains, accesses);
  for (let reader = 0; reader + 1 < readStarts.length; reader++) {
    for (let i = readStarts[reader]!; i < readStarts[reader + 1]!; i++) {
      const state = reads[i]!;
      const writer = writers[state]!;
      const key = keys[state]!;
      for (let row = rows.starts[key]!; row < rows.starts[key + 1]!; row = ends[row]!) {
        const chain = chains.chains[writers[rows.edges[row]!]!]!;
        // Exclude the reading transaction from its own causal past, because its writes follow its
        // reads.
        const selfOffset = chains.chains[reader] === chain ? 1 : 0;
        const last = clocks[reader * width + chain - first]! - selfOffset;
        const writerClock = state < initial ? clocks[writer * width + chain - first]! : 0;
        // Skip this causal chain of transactions if the writer of the value that was read had
        // already seen as much of it as the reader. The chain's writes are then already ordered
        // before that value.
        if (last <= writerClock) {
          continue;
        }
        const latest = latestUpTo(last, row, ends[row]!, rows, chains, writers);
        if (latest === none || latest === state) {
          continue;
        }
        if (chains.positions[writers[latest]!]! > writerClock) {
          orders.add(latest, state, reader);
        }
      }
    }
  }
}

/**
 * Returns a key's latest version written at or before position `last` in a causal chain of
 * transactions, or `none` if there is none.
 */
function latestUpTo(
  last: number,
  start: number,
  end: number,
  { edges }: Graph,
  { positions }: Chains,
  writers: Int32Array,
): number {
  let low = start;
  let high = end;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (positions[writers[edges[middle]!]!]! <= last) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return low === start ? none : edges[low - 1]!;
}

/**
 * Takes a table of writes sorted by key and then by chain. For each entry, returns the index just
 * past the last entry with the same key and chain, so that callers can skip to the next group.
 */
function groupEnds({ starts, edges }: Graph, { chains }: Chains, { writers }: Accesses): Int32Array {
  const ends = new Int32Array(edges.length);
  const chainAt = (row: number): number => chains[writers[edges[row]!]!]!;
  for (let key = 0; key + 1 < starts.length; key++) {
    const end = starts[key + 1]!;
    for (let row = end - 1; row >= starts[key]!; row--) {
      ends[row] = row + 1 < end && chainAt(row) === chainAt(row + 1) ? ends[row + 1]! : row + 1;
    }
  }
  return ends;
}

/**
 * For each key, returns the versions written by a range of causal chains of transactions, sorted by
 * chain and then by position in the chain.
 */
function writesByChain({ members }: Chains, first: number, width: number, accesses: Accesses): Graph {
  const { writeStarts, writes, keys, keyCount } = accesses;
  const sources = new IntList();
  const versions = new IntList();
  for (let i = members.starts[first]!; i < members.starts[first + width]!; i++) {
    const member = members.edges[i]!;
    for (let write = writeStarts[member]!; write < writeStarts[member + 1]!; write++) {
      const version = writes[write]!;
      sources.push(keys[version]!);
      versions.push(version);
    }
  }
  return buildGraph(keyCount, sources.view(), versions.view());
}
