import { IntList } from '../../int-list.ts';
import type { Accesses } from '../accesses.ts';
import { type Graph, graphOf, targetOf } from '../cycles/graph.ts';
import type { SearchBudget } from './order-search.ts';
import { Orders } from './read-axioms.ts';
import { none } from './versions.ts';

/**
 * The maximum number of chains (sequences of causally ordered transactions) handled in one pass over the graph. This bounds memory use, since a pass
 * needs one integer per node for each chain.
 */
const chainsAtOnce = 64;

/**
 * Infers which writes must precede which others under causal consistency (Biswas and Enea 2019). Transaction B *knows* transaction A if a path of
 * reads-from and session-order edges leads from A to B. If B knows that A wrote a key but reads a different write of that key, A's write must be the
 * earlier one.
 *
 * The transactions are first split into `k` causally ordered chains, such as sessions. The cost is then `n * k` steps for `n` graph nodes (AWDIT,
 * Møldrup and Pavlogiannis 2025). Returns null if the budget runs out.
 *
 * `sorted` lists all nodes in topological order. `sessions` maps each transaction to its predecessor in the same session, or `none`.
 */
export function causalOrders(
  accesses: Accesses,
  graph: Graph,
  sorted: Int32Array,
  sessions: Int32Array,
  budget: SearchBudget,
): Orders | null {
  const chains = chainsOf(accesses, sorted, sessions);
  if (chains.count * (graph.edges.length + accesses.reads.length) > budget.steps) return null;
  const orders = new Orders();
  const known = new Int32Array(Math.min(chains.count, chainsAtOnce) * sorted.length);
  for (let first = 0; first < chains.count; first += chainsAtOnce) {
    if (budget.deadlineReached()) return null;
    const width = Math.min(chainsAtOnce, chains.count - first);
    learn(known.fill(0), width, first, chains, graph, sorted);
    compare(known, width, first, chains, accesses, orders);
  }
  return orders;
}

/**
 * A partition of the transactions into chains. Within a chain, each transaction either comes next in the previous one's session or read from it. It
 * therefore causally depends on all earlier transactions in its chain.
 */
interface Chains {
  readonly count: number;
  /** `chains` maps each transaction to its chain, and `places` to its one-based position in that chain. */
  readonly chains: Int32Array;
  readonly places: Int32Array;
  /** The transactions in each chain, in order. */
  readonly members: Graph;
}

/**
 * Partitions the transactions into chains. A transaction extends the chain of its session predecessor. If that chain has already been extended, it
 * extends the chain of a transaction it read from, or else starts a new chain.
 */
function chainsOf({ readBegins, reads, writers }: Accesses, sorted: Int32Array, sessions: Int32Array): Chains {
  const transactions = readBegins.length - 1;
  const [chains, places] = [new Int32Array(transactions), new Int32Array(transactions)];
  const isFollowed = new Uint8Array(transactions);
  let count = 0;
  for (const node of sorted) {
    if (node >= transactions) continue;
    let last = sessions[node] as number;
    for (let at = readBegins[node] as number; at < (readBegins[node + 1] as number); at++) {
      if (last !== none && isFollowed[last] === 0) break;
      last = writers[reads[at] as number] as number;
    }
    const goesOn = last !== none && isFollowed[last] === 0;
    if (goesOn) isFollowed[last] = 1;
    chains[node] = goesOn ? (chains[last] as number) : count++;
    places[node] = goesOn ? (places[last] as number) + 1 : 1;
  }
  const inOrder = sorted.filter((node) => node < transactions);
  const members = graphOf(
    count,
    inOrder.map((transaction) => chains[transaction] as number),
    inOrder,
  );
  return { count, chains, places, members };
}

/**
 * Computes a vector clock for each node. Its entry for a chain is the position of the chain's latest transaction in the node's causal past, or 0 if
 * there is none.
 */
function learn(
  known: Int32Array,
  width: number,
  first: number,
  { chains, places }: Chains,
  { begins, edges }: Graph,
  sorted: Int32Array,
): void {
  for (const node of sorted) {
    const own = node < chains.length ? (chains[node] as number) - first : none;
    if (own >= 0 && own < width) known[node * width + own] = places[node] as number;
    for (let at = begins[node] as number; at < (begins[node + 1] as number); at++) {
      const to = targetOf(edges[at] as number) * width;
      for (let chain = 0; chain < width; chain++) {
        const place = known[node * width + chain] as number;
        if (place > (known[to + chain] as number)) known[to + chain] = place;
      }
    }
  }
}

/**
 * Infers the order of writes from the vector clocks. For each read of a key and each chain, finds the chain's latest write to that key in the
 * reader's causal past. If the read returned a different write, the one found must precede it.
 */
function compare(
  known: Int32Array,
  width: number,
  first: number,
  chains: Chains,
  accesses: Accesses,
  orders: Orders,
): void {
  const { readBegins, reads, writers, keys, keyCount } = accesses;
  const initial = writers.length - keyCount;
  const rows = writesByChain(chains, first, width, accesses);
  const ends = endsOf(rows, chains, accesses);
  for (let reader = 0; reader + 1 < readBegins.length; reader++) {
    for (let at = readBegins[reader] as number; at < (readBegins[reader + 1] as number); at++) {
      const state = reads[at] as number;
      const writer = writers[state] as number;
      const key = keys[state] as number;
      for (let row = rows.begins[key] as number; row < (rows.begins[key + 1] as number); row = ends[row] as number) {
        const chain = chains.chains[writers[rows.edges[row] as number] as number] as number;
        // 1 if this is the reader's own chain, in which case the reader itself is excluded because its writes follow its reads.
        const own = chains.chains[reader] === chain ? 1 : 0;
        const last = (known[reader * width + chain - first] as number) - own;
        const isKnown = state < initial ? (known[writer * width + chain - first] as number) : 0;
        // Skip this chain if the writer of the value that was read had already seen as much of it as the reader. The chain's writes are then already
        // ordered before that value.
        if (last <= isKnown) continue;
        const latest = latestUpTo(last, row, ends[row] as number, rows, chains, writers);
        if (latest === none || latest === state) continue;
        if ((chains.places[writers[latest] as number] as number) > isKnown) orders.add(latest, state, reader);
      }
    }
  }
}

/** Returns a key's latest version written at or before position `last` in a chain, or `none` if there is no such version. */
function latestUpTo(
  last: number,
  begin: number,
  end: number,
  { edges }: Graph,
  { places }: Chains,
  writers: Int32Array,
): number {
  let [low, high] = [begin, end];
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((places[writers[edges[middle] as number] as number] as number) <= last) low = middle + 1;
    else high = middle;
  }
  return low === begin ? none : (edges[low - 1] as number);
}

/**
 * Takes a table of writes sorted by key and then by chain. For each entry, returns the index just past the last entry with the same key and chain, so
 * that callers can skip to the next group.
 */
function endsOf({ begins, edges }: Graph, { chains }: Chains, { writers }: Accesses): Int32Array {
  const ends = new Int32Array(edges.length);
  const chainAt = (row: number): number => chains[writers[edges[row] as number] as number] as number;
  for (let key = 0; key + 1 < begins.length; key++) {
    const end = begins[key + 1] as number;
    for (let row = end - 1; row >= (begins[key] as number); row--) {
      ends[row] = row + 1 < end && chainAt(row) === chainAt(row + 1) ? (ends[row + 1] as number) : row + 1;
    }
  }
  return ends;
}

/** For each key, returns the versions written by transactions in these chains, sorted by chain and then by position in the chain. */
function writesByChain({ members }: Chains, first: number, width: number, accesses: Accesses): Graph {
  const { writeBegins, writes, keys, keyCount } = accesses;
  const [sources, versions] = [new IntList(), new IntList()];
  for (let at = members.begins[first] as number; at < (members.begins[first + width] as number); at++) {
    const member = members.edges[at] as number;
    for (let write = writeBegins[member] as number; write < (writeBegins[member + 1] as number); write++) {
      const version = writes[write] as number;
      sources.push(keys[version] as number);
      versions.push(version);
    }
  }
  return graphOf(keyCount, sources.view(), versions.view());
}
