import type { Clock } from '../../base/ports/clock.ts';
import type { NodeDescriptor } from '../../system/cluster-info.ts';
import type { Client, Completion, Invocation } from '../../system/tested-node.ts';
import { isNodeResponse } from './node-backoff.ts';

/**
 * A node is *silent* once it has left requests unanswered for this long. Operations are not
 * redirected to a silent node, because they would hang too.
 */
const maxSilenceNs = 0.5e9;
/**
 * A silent node gets a redirected operation again if it has had no request for this long, because
 * nothing else would show that it is back.
 */
const retryAfterNs = 2e9;

/**
 * Called with an operation's outcome, the node that it comes from, and whether the node that was
 * asked first has responded.
 */
type OnOutcome = (completion: Completion, node: string, hasResponded: boolean) => void;

/**
 * Retries an operation on other nodes when a client throws `NotLeader`. That error may carry a
 * *hint*: text that names the leader.
 *
 * Every operation first goes to the node that its client is assigned to, even if the leader is
 * known. So a deposed leader keeps getting requests, and a dead node causes visible failures. Each
 * node is asked at most once, and all attempts share the operation's time limit.
 */
export class LeaderSearch {
  readonly #clock: Clock;
  readonly #describeNodes: () => readonly NodeDescriptor[];
  /** The order in which nodes are tried without a hint. The latest leader comes first. */
  #order: readonly string[];
  /** When each node got the first and the last request since its latest response. */
  readonly #silences = new Map<string, { readonly firstNs: number; readonly lastNs: number }>();
  /**
   * The error message of each node whose latest operation neither succeeded nor was clearly
   * rejected by the node. An error with an unknown outcome, such as HTTP 503, does not count as a
   * response, and so does not end a node's silence.
   */
  readonly #lastErrors = new Map<string, string | undefined>();

  constructor(clock: Clock, nodes: readonly string[], describeNodes: () => readonly NodeDescriptor[]) {
    this.#clock = clock;
    this.#order = nodes;
    this.#describeNodes = describeNodes;
  }

  /**
   * Sends an operation to the node `first`, and follows redirects unless `isPinned` is set. An
   * operation is pinned if it depends on the state of that node or its client, such as a session
   * that holds a lock.
   */
  invoke(
    first: string,
    invocation: Invocation,
    isPinned: boolean,
    clientOf: (node: string) => Client,
    done: OnOutcome,
  ) {
    const startNs = this.#clock.nowNs();
    // The error message of each node that has been asked in vain.
    const responses = new Map<string, string | undefined>();
    const hints: string[] = [];

    const ask = (node: string): void => {
      const client = clientOf(node);
      const nowNs = this.#clock.nowNs();
      this.#silences.set(node, { firstNs: this.#silences.get(node)?.firstNs ?? nowNs, lastNs: nowNs });

      // There is a hint, perhaps empty, if the client threw `NotLeader`.
      const onCompletion = (completion: Completion, hint?: string): void => {
        const hasResponded = client.failedToConnect !== true && isNodeResponse(completion);
        this.#lastErrors.set(node, hasResponded ? undefined : completion.error?.message);
        if (hasResponded) {
          this.#silences.delete(node);
        }
        if (node !== first) {
          const isLeader = hasResponded && hint === undefined;
          this.#reorder(node, isLeader);
        }

        const isUnreachable = node !== first && completion.type === 'fail' && !hasResponded;
        const isRedirected = hint !== undefined || isUnreachable;
        if (!isRedirected || isPinned) {
          // An operation gets to another node only if the first one has redirected it.
          const hasFirstResponded = hasResponded || node !== first;
          done(completion, node, hasFirstResponded);
          return;
        }

        responses.set(node, completion.error?.message);
        hints.push(hint ?? '');
        const next = this.#nextNode(hint, responses);
        if (next === undefined) {
          done(this.#noLeader(responses, hints), first, true);
        } else {
          ask(next);
        }
      };

      client.invoke(invocation, onCompletion, (nowNs - startNs) / 1e6);
    };

    ask(first);
  }

  /** The next node to ask, preferably one that the hint names. Undefined if none is left. */
  #nextNode(hint: string | undefined, asked: ReadonlyMap<string, unknown>): string | undefined {
    const hinted = this.#nodesNamedBy(hint).filter((node) => this.#order.includes(node));
    return [...hinted, ...this.#order].find((node) => !asked.has(node) && !this.#isSilent(node));
  }

  #reorder(node: string, isLeader: boolean): void {
    const others = this.#order.filter((other) => other !== node);
    this.#order = isLeader ? [node, ...others] : [...others, node];
  }

  /**
   * The nodes whose name or address is a word of `hint`, as in `n2`, `10.0.0.3:7000` or
   * `http://n2:8000/`.
   */
  #nodesNamedBy(hint = ''): readonly string[] {
    const words: readonly (string | undefined)[] = hint.split(/[^\w.-]+/);
    return this.#describeNodes()
      .filter(({ name, host, address }) => [name, host, address].some((word) => words.includes(word)))
      .map(({ name }) => name);
  }

  #isSilent(node: string): boolean {
    const silence = this.#silences.get(node);
    const nowNs = this.#clock.nowNs();
    return silence !== undefined && nowNs - silence.firstNs > maxSilenceNs && nowNs - silence.lastNs < retryAfterNs;
  }

  /**
   * Builds the failure that lists each node's response. Reports truncate the message, so the
   * likeliest leaders come first: nodes that a hint named, and then nodes that were not asked
   * because they are silent.
   */
  #noLeader(responses: ReadonlyMap<string, string | undefined>, hints: readonly string[]): Completion {
    const hinted = this.#nodesNamedBy(hints.join(' '));
    const rank = (node: string): number => (hinted.includes(node) ? 0 : 2) + (responses.has(node) ? 1 : 0);
    const nodes = this.#order.toSorted().sort((a, b) => rank(a) - rank(b));
    const parts = nodes.map((node) => {
      const earlier = responses.has(node) ? undefined : this.#lastErrors.get(node);
      return earlier
        ? `${node}, to an earlier request: ${earlier}`
        : `${node}: ${responses.get(node) ?? 'not responding'}`;
    });
    return { type: 'fail', error: { code: 'no-leader', message: `found no leader (${parts.join('; ')})` } };
  }
}
