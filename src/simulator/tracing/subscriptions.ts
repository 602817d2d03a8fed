// Finds lost subscriptions (PostgreSQL's LISTEN, Redis's SUBSCRIBE) in traced traffic, to explain
// anomalies. A subscription ends with its connection. A program that does not renew it misses all
// later notifications, without any error, so its caches go stale and its jobs wait.

import { formatElapsed } from '../../base/format.ts';
import type { Cause, Transmission } from './traffic-cause.ts';

const subscribe = /^(?:listen|[ps]?subscribe) /i;
const unsubscribe = /^(?:unlisten|[ps]?unsubscribe)\b/i;

/**
 * How long a subscription must have been lost to be reported. Until then, the program may still be
 * about to renew it.
 */
const minAgeNs = 3e9;

export class Subscriptions {
  /**
   * Each node's latest subscription. Channels may have random names, so any new subscription counts
   * as renewing all earlier ones.
   */
  readonly #byNode = new Map<string, { readonly request: Transmission; closedNs?: number }>();

  addRequest(request: Transmission): void {
    const { sender, message, parent } = request;
    const isSubscribing = subscribe.test(message.text);
    if (isSubscribing || unsubscribe.test(message.text)) {
      this.#byNode.delete(sender);
    }
    // Ignore a subscription that was made while handling a client's request (`parent`), because it
    // may legitimately end with that request.
    if (isSubscribing && parent === undefined) {
      this.#byNode.set(sender, { request });
    }
  }

  /**
   * Records that a connection has closed. `endpoint` is the program's end of the connection, such
   * as `n1:32768`.
   */
  addClose(endpoint: string, timeNs: number): void {
    const subscription = [...this.#byNode.values()].find(({ request }) => request.message.from === endpoint);
    if (subscription !== undefined) {
      subscription.closedNs ??= timeNs;
    }
  }

  /**
   * Forgets a node's subscription when its process exits, because that does not count as a loss.
   */
  addExit(node: string): void {
    this.#byNode.delete(node);
  }

  /** Describes a subscription that one of `nodes` has lacked from `fromNs` until `untilNs`. */
  findLost(nodes: readonly string[], fromNs: number, untilNs: number): Cause | null {
    const found = nodes
      .map((node) => this.#byNode.get(node))
      .find((each) => (each?.closedNs ?? Infinity) <= Math.min(fromNs, untilNs - minAgeNs));
    if (found?.closedNs === undefined) {
      return null;
    }

    const { sender, receiver, message } = found.request;
    const source = message.source === undefined ? '' : ` (${message.source})`;
    const loss = `${sender} loses its subscription \`${message.text}\`${source} at ${formatElapsed(found.closedNs)}`;
    const text = `${loss}, when its connection to ${receiver} closes, and does not subscribe again`;
    return { node: sender, timeNs: untilNs, text };
  }
}
