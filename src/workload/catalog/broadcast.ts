import { UsageError } from '../../base/errors.ts';
import { type Deadline, sleep } from '../../base/ports/clock.ts';
import { checkTotalOrder } from '../../checker/log/total-order.ts';
import type { BroadcastValue, DeliveriesValue } from '../../history/operation.ts';
import { localRead } from '../../history/operation-traits.ts';
import type { Completion, Invocation } from '../../system/tested-node.ts';
import type { BroadcastClient } from '../../system/typed-clients.ts';
import { mix } from '../generators.ts';
import { expectResult, resultTypes } from '../results.ts';
import { streaming } from '../streaming.ts';
import type { Lag, Perform, Workload, WorkloadContext, WorkloadRun } from '../workload.ts';

/**
 * Broadcasts unique messages through all nodes, and repeatedly reads which messages each node has
 * delivered. If the client has `readEnd`, the workload also makes linearizable reads of the last
 * message's position. It makes two such reads for every nine broadcasts, and the option `reads`
 * adds to the two. Read-only clients make only these reads.
 */
export const broadcast: Workload<BroadcastClient> = {
  name: 'broadcast',
  summary: 'broadcasts unique messages and reads what every node delivers; checks that deliveries are totally ordered',
  options: { reads: 0 },
  start: (context) => new BroadcastRun(context),
  operations: {
    broadcast: async (client, message: string) => ({
      message,
      position: expectResult('broadcast', await client.broadcast(message), resultTypes.number),
    }),
    deliveries: async (client, { from }: { readonly from: number }, { node }) => {
      const { boot, messages } = await client.deliveries(from);
      return { node, boot, from, messages };
    },
    'read-end': async (client) => expectResult('readEnd', await client.readEnd!(), resultTypes.number),
  },
  traits: { deliveries: localRead, 'read-end': { access: 'read' } },
  guarantees: ['linearizable'],
  converges: true,
  checkers: { 'total-order': streaming(checkTotalOrder) },
};

const retryDelayMs = 100;
/** A log of up to this many messages is read again in full after every restart. */
const shortLogMessages = 10_000;
const tailMessages = 1000;

/**
 * The position at which the next read of a node's deliveries starts. It goes back after a restart,
 * to check that the node redelivers the same messages. Going back to 1 every time would make the
 * history quadratic. So a long log is read in full only if it has doubled, and by the final reads.
 * Otherwise the cursor goes back by `tailMessages`.
 */
interface ReadCursor {
  /** The node's boot count at its latest read, or 0 before the first read. */
  boot: number;
  next: number;
  /** The number of messages at the start of the log that were not read from this boot. */
  skipped: number;
  /** The length of the log when a restart last took the cursor back to 1. */
  rereadEnd: number;
}

export class BroadcastRun implements WorkloadRun {
  readonly next: WorkloadRun['next'];
  readonly #context: WorkloadContext;
  readonly #cursors = new Map<string, ReadCursor>();
  #messages = 0;
  /** The highest position that any response has shown. Every node must reach it. */
  #end = 0;
  /**
   * The total number of positions by which the cursors have advanced, including rereads after a
   * restart.
   */
  #progress = 0;
  /** Whether the last broadcast, which `settle` sends after the faults, has been acknowledged. */
  #hasMarker = false;

  constructor(context: WorkloadContext) {
    this.#context = context;
    const { reads = 0 } = context.options;
    this.next = mix(
      [2 + reads, () => this.nextRead()],
      [1, ({ node }) => this.#readMore(node)],
      [9, ({ node }) => this.probe(node)],
    );
  }

  nextRead(): Invocation | 'done' {
    if (!this.#context.clientLacks?.('readEnd')) {
      return { f: 'read-end' };
    }
    if (this.#context.options['reads']) {
      throw new UsageError('missing-method', "the workload's option `reads` needs the method readEnd()", {
        remedy: "Add it to the client in the system's module, or leave out the option.",
      });
    }
    return 'done';
  }

  /** Returns a broadcast of a new message. The harness also uses it to test a node's recovery. */
  probe(node: string): Invocation {
    this.#messages++;
    return { f: 'broadcast', value: `${node}-${this.#messages}` };
  }

  completed({ f }: Invocation, { type, value }: Completion): void {
    if (type !== 'ok') {
      return;
    }
    if (f === 'deliveries') {
      this.#advance(value as DeliveriesValue);
    } else if (f === 'read-end') {
      this.#end = Math.max(this.#end, value as number);
    } else if (f === 'broadcast' || f === 'send') {
      // `send` is a broadcast of the `sessions` workload, which reuses this class.
      this.#end = Math.max(this.#end, (value as BroadcastValue).position);
    }
  }

  /**
   * Reads all that each node has delivered, after the faults are healed. Resolves to whether the
   * reads are complete. The harness calls it again as long as `lag` reports missing messages.
   */
  async settle(perform: Perform, deadline: Deadline, nodes: readonly string[]): Promise<boolean> {
    // First broadcast one more message, the *marker*, because some systems commit or repair earlier
    // entries only together with a new one. Once a marker is acknowledged, later calls of `settle`
    // broadcast nothing, so that slow nodes can reach the end of the log.
    do {
      for (const node of nodes) {
        this.#hasMarker ||= (await perform(node, this.probe(node))).type === 'ok';
      }
      // This paces the retries, and lets followers learn of the latest commit.
      await sleep(this.#context.clock, retryDelayMs * (this.#context.timeScale ?? 1));
    } while (!this.#hasMarker && !deadline.isExpired());

    const areRead = await Promise.all(nodes.map((node) => this.#readToEnd(node, perform, deadline)));
    return !areRead.includes(false) && (this.#hasMarker || this.lag(nodes).missing === 0);
  }

  lag(nodes: readonly string[]): Lag {
    const cursors = nodes.map((node) => this.#cursor(node));
    const missing = cursors.reduce((sum, { next, skipped }) => sum + this.#end - (next - 1) + skipped, 0);
    return { missing, progress: this.#progress };
  }

  /** Reads page after page, and then makes a final read. Resolves to whether it got that far. */
  async #readToEnd(node: string, perform: Perform, deadline: Deadline): Promise<boolean> {
    const cursor = this.#cursor(node);
    const read = async (invocation: Invocation): Promise<'failed' | 'moved' | 'at-end'> => {
      const { boot, next } = cursor;
      const { type, value } = await perform(node, invocation);
      if (type !== 'ok' || (value as DeliveriesValue).boot < boot) {
        return 'failed';
      }
      return cursor.boot === boot && cursor.next === next ? 'at-end' : 'moved';
    };

    do {
      if (cursor.skipped > 0) {
        cursor.skipped = 0;
        cursor.next = 1;
      }
      let result = await read(this.#readMore(node));
      if (result === 'at-end') {
        // The final read starts at the last message, so that its response alone shows where the log
        // ends.
        result = await read({ f: 'deliveries', value: { from: Math.max(1, cursor.next - 1) }, final: true });
      }
      if (result === 'at-end') {
        return true;
      }
      if (result === 'failed') {
        await sleep(this.#context.clock, retryDelayMs * (this.#context.timeScale ?? 1));
      }
    } while (!deadline.isExpired());
    return false;
  }

  #readMore(node: string): Invocation {
    return { f: 'deliveries', value: { from: this.#cursor(node).next } };
  }

  #advance({ node, boot, from, messages }: DeliveriesValue): void {
    const cursor = this.#cursor(node);
    const next = from + messages.length;
    if (messages.length > 0) {
      this.#end = Math.max(this.#end, next - 1);
    }
    if (boot > cursor.boot) {
      const isFull = this.#end <= shortLogMessages || this.#end >= 2 * cursor.rereadEnd;
      cursor.boot = boot;
      cursor.next = isFull ? 1 : Math.max(1, cursor.next - tailMessages);
      cursor.skipped = cursor.next - 1;
      cursor.rereadEnd = isFull ? this.#end : cursor.rereadEnd;
    }
    if (boot === cursor.boot && from <= cursor.next && cursor.next < next) {
      this.#progress += next - cursor.next;
      cursor.next = next;
    }
  }

  #cursor(node: string): ReadCursor {
    return this.#cursors.getOrInsertComputed(node, () => ({ boot: 0, next: 1, skipped: 0, rereadEnd: 0 }));
  }
}
