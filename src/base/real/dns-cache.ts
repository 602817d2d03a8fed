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

  return (host, options, done) => {
    const key = JSON.stringify([host, options]);
    const callers = pending.get(key) ?? new Set();
    callers.add(done);
    if (!pending.has(key)) {
      pending.set(key, callers);
      dns.lookup(host, options, (...result) => {
        pending.delete(key);
        const [error] = result;
        // Fall back to the cached address only on EAI_AGAIN, which means that no name server
        // responded. Any other error, such as an unknown host, is passed on to the caller.
        const isDefinitive = error?.code !== 'EAI_AGAIN';
        if (error === null) {
          cache.set(key, result);
        } else if (isDefinitive) {
          cache.delete(key);
        }
        const best = isDefinitive ? result : (cache.get(key) ?? result);
        const all = [...callers];
        callers.clear();
        for (const caller of all) {
          caller(...best);
        }
      });
    }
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
