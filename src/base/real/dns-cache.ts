import dns from 'node:dns';
import type { LookupFunction } from 'node:net';

/**
 * How long a host name lookup waits for the name servers before falling back to the cached answer,
 * in milliseconds.
 */
const staleFallbackMs = 250;

type LookupCallback = Parameters<LookupFunction>[2];
type LookupResult = Parameters<LookupCallback>;

/**
 * Returns a function that resolves host names as Node does and caches the answers. If the name
 * servers are slow or down, it falls back to the cached answer. Without this, disconnected nodes
 * could not reconnect until the name servers responded.
 *
 * Concurrent lookups of the same name share one request, because Node has only a few threads for
 * lookups.
 */
export function cachingLookup(): LookupFunction {
  const cache = new Map<string, LookupResult>();
  const pending = new Map<string, Set<LookupCallback>>();

  /** Updates the cache with the result of a lookup, and returns the result for its callers. */
  const reconcile = (key: string, result: LookupResult): LookupResult => {
    const [error] = result;
    // EAI_AGAIN means that no name server responded. Any other error is a definite answer.
    if (error?.code === 'EAI_AGAIN') {
      return cache.get(key) ?? result;
    }
    if (error === null) {
      cache.set(key, result);
    } else {
      cache.delete(key);
    }
    return result;
  };

  return (host, options, done) => {
    const key = JSON.stringify([host, options]);
    const callers = pending.get(key) ?? new Set();
    callers.add(done);

    if (!pending.has(key)) {
      pending.set(key, callers);
      dns.lookup(host, options, (...result) => {
        pending.delete(key);
        const answer = reconcile(key, result);
        const waiting = [...callers];
        callers.clear();
        for (const caller of waiting) {
          caller(...answer);
        }
      });
    }

    // The lookup and this timer race. Whichever removes the caller from the set responds to it.
    const cached = cache.get(key);
    if (cached === undefined) {
      return;
    }
    setTimeout(() => {
      if (callers.delete(done)) {
        done(...cached);
      }
    }, staleFallbackMs);
  };
}
