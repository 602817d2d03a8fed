// Explains a request that failed while a dependency, such as a cache, was unavailable. It finds the
// call that the request's handler makes to that dependency. A `Transmission` is a traced message,
// and a call's `parent` is the client's request that the sender was handling.

import type { AnomalyFocus, DiagramRow } from '../../system/explanation.ts';
import { hasStatusClass } from './content.ts';
import type { Transmission } from './traffic-cause.ts';

export class DependencyCalls {
  /** The anomaly, and the period of the failed operation. */
  readonly #focus: AnomalyFocus;
  /** Holds the calls that the anomaly's node made during the failed operation. */
  readonly #calls: Transmission[] = [];
  /**
   * Remembers how each route used each dependency before the failure. A route is an HTTP method and
   * path. For each route and dependency, this holds the first call that the latest request made.
   */
  readonly #earlierCalls = new Map<string, Transmission>();

  constructor(focus: AnomalyFocus) {
    this.#focus = focus;
  }

  add(call: Transmission): void {
    const { anomaly, fromNs, untilNs } = this.#focus;
    const { parent, sender, receiver, sentNs } = call;
    if (parent === undefined || sender !== anomaly.nodes?.[0] || sentNs > untilNs) {
      return;
    }
    const key = `${routeOf(parent)} ${receiver}`;
    if (sentNs >= fromNs) {
      this.#calls.push(call);
    } else if (this.#earlierCalls.get(key)?.parent !== parent) {
      this.#earlierCalls.set(key, call);
    }
  }

  /**
   * Describes the failed request's call to one of `dependencies`, or returns null if the traces do
   * not identify it. `requests` are the clients' requests to all nodes, in order of arrival.
   */
  describe(
    requests: readonly Transmission[],
    dependencies: readonly string[],
  ): Pick<DiagramRow, 'nodes' | 'text' | 'source'> | null {
    const { anomaly, fromNs, untilNs } = this.#focus;
    // The failed request is the first to the anomaly's node that got a 5xx response, or none in
    // time.
    const request = requests
      .filter(({ receiver, sentNs }) => receiver === anomaly.nodes?.[0] && sentNs >= fromNs)
      .find(({ response }) => !response || response.sentNs > untilNs || hasStatusClass(response.message.content, 5));
    if (request === undefined) {
      return null;
    }

    const own = this.#calls.filter(({ parent, receiver }) => parent === request && dependencies.includes(receiver));
    const unanswered = own.findLast(({ response }) => (response?.arrivedNs ?? Infinity) > untilNs);
    // A disconnected client library queues or rejects a call without sending it. In that case, use
    // the call that an earlier request to the same route made.
    const earlier = dependencies.flatMap((name) => this.#earlierCalls.get(`${routeOf(request)} ${name}`) ?? []);
    const call = own.length === 0 && earlier.length === 1 ? earlier[0] : unanswered;
    if (call === undefined) {
      return null;
    }

    const { receiver, message } = call;
    const handler = `The handler of ${requestLineOf(request)}`;
    const text =
      call === unanswered
        ? `${handler} has sent \`${message.text}\` to ${receiver}, and still has no response`
        : `${handler} sent \`${message.text}\` to ${receiver} for an earlier request, but no call goes out for this one`;
    return { nodes: [receiver], text, source: message.source };
  }
}

function requestLineOf({ message }: Transmission): string {
  return message.text.split(' ', 2).join(' ');
}

/** Requests that differ only in numbers, such as those of their keys, count as one route. */
function routeOf(request: Transmission): string {
  return requestLineOf(request).replaceAll(/\d+/g, '#');
}
