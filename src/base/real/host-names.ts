import dns from 'node:dns';
import type { LookupFunction } from 'node:net';

/** How long a host name lookup waits for the name servers before falling back to the cached answer, in milliseconds. */
const patienceMs = 250;

type Done = Parameters<LookupFunction>[2];
type Answer = Parameters<Done>;

/**
 * Returns a function that resolves host names as Node does and caches the answers. If the name servers are slow or down, it falls back to the cached
 * answer. Without this, disconnected nodes could not reconnect until the name servers responded.
 *
 * Concurrent lookups of the same name share one request, because Node has only a few threads for lookups.
 */
export function rememberingLookup(): LookupFunction {
  const known = new Map<string, Answer>();
  const waiting = new Map<string, Set<Done>>();

  return (host, options, done) => {
    const key = JSON.stringify([host, options]);
    const callers = waiting.get(key) ?? new Set();
    callers.add(done);
    if (!waiting.has(key)) {
      waiting.set(key, callers);
      dns.lookup(host, options, (...answer) => {
        waiting.delete(key);
        const [error] = answer;
        // Fall back to the cached address only on EAI_AGAIN, which means that no name server responded. Any other error, such as an unknown host, is
        // passed on to the caller.
        const isAnswer = error?.code !== 'EAI_AGAIN';
        if (error === null) known.set(key, answer);
        else if (isAnswer) known.delete(key);
        const best = isAnswer ? answer : (known.get(key) ?? answer);
        const all = [...callers];
        callers.clear();
        for (const caller of all) caller(...best);
      });
    }
    const earlier = known.get(key);
    if (earlier === undefined) return;
    setTimeout(() => {
      if (callers.delete(done)) done(...earlier);
    }, patienceMs);
  };
}
