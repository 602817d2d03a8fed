import { assert } from '../base/assert.ts';
import type { IdleClient, OperationGenerator } from './workload.ts';

/** Combinators for operation generators, as in Jepsen. The resulting generators hold per-run state, so create them in the workload's `start`. */

/** Picks a generator at random by weight: `mix([4, add], [1, read])` adds four times as often as it reads. */
export function mix(
  ...parts: readonly (readonly [weight: number, generator: OperationGenerator])[]
): OperationGenerator {
  let left = parts;
  return (client) => {
    while (left.length > 0) {
      const part = drawnOf(left, client);
      const drawn = part[1](client);
      if (drawn === 'later') return firstOf(without(left, part), client);
      if (drawn !== 'over') return drawn;
      left = without(left, part);
    }
    return 'over';
  };
}

type Part = readonly [weight: number, generator: OperationGenerator];

function drawnOf(parts: readonly Part[], { random }: IdleClient): Part {
  const total = parts.reduce((sum, [weight]) => sum + weight, 0);
  const at = random.fraction();
  let sum = 0;
  const drawn = parts.find(([weight]) => {
    sum += weight;
    return at < sum / total;
  });
  const last = parts.at(-1);
  assert(last !== undefined, 'a mix has parts');
  return drawn ?? last;
}

function without(parts: readonly Part[], gone: Part): readonly Part[] {
  return parts.filter((part) => part !== gone);
}

function firstOf(parts: readonly Part[], client: IdleClient): ReturnType<OperationGenerator> {
  for (const [, generator] of parts) {
    const drawn = generator(client);
    if (typeof drawn === 'object') return drawn;
  }
  return 'later';
}

/** Ends the generator after the given number of operations. */
export function limit(operations: number, generator: OperationGenerator): OperationGenerator {
  let left = operations;
  return (client) => {
    if (left === 0) return 'over';
    const drawn = generator(client);
    if (typeof drawn === 'object') left--;
    return drawn;
  };
}

/** Ends the generator `durationMs` after its first call. */
export function timeLimit(durationMs: number, generator: OperationGenerator): OperationGenerator {
  let endMs: number | null = null;
  return (client) => {
    endMs ??= client.elapsedMs + durationMs;
    return client.elapsedMs < endMs ? generator(client) : 'over';
  };
}

/** Spaces operations `meanMs` apart on average, using random intervals between 0 and twice `meanMs`. */
export function stagger(meanMs: number, generator: OperationGenerator): OperationGenerator {
  let nextMs: number | null = null;
  return (client) => {
    const { elapsedMs, random } = client;
    nextMs ??= elapsedMs;
    if (elapsedMs < nextMs) return 'later';
    const drawn = generator(client);
    // Add the interval to the time at which this operation was due, not to the current time. Calls arrive slightly late, so the rate would otherwise
    // be too low. Never schedule in the past, though, or a pause in the load would be followed by a burst.
    if (typeof drawn === 'object') nextMs = Math.max(nextMs + 2 * meanMs * random.fraction(), elapsedMs);
    return drawn;
  };
}

/** Runs generators in sequence. Each starts once the previous one has ended and all of its operations have completed. */
export function phases(...generators: readonly OperationGenerator[]): OperationGenerator {
  let current = 0;
  let isEnding = false;
  return (client) => {
    for (;;) {
      if (isEnding && client.busyClients > 0) return 'later';
      isEnding = false;
      const drawn = generators[current]?.(client) ?? 'over';
      if (drawn !== 'over' || current >= generators.length) return drawn;
      current++;
      isEnding = true;
    }
  };
}

/** Reserves clients for generators. With `reserve([2, backUp], write)`, clients 0 and 1 only make backups, and all others write. */
export function reserve(
  ...groups: readonly [...(readonly [clients: number, generator: OperationGenerator])[], OperationGenerator]
): OperationGenerator {
  const rest = groups.at(-1) as OperationGenerator;
  const reserved = groups.slice(0, -1) as readonly Part[];
  return (client) => {
    let end = 0;
    const group = reserved.find(([clients]) => {
      end += clients;
      return client.number < end;
    });
    return (group?.[1] ?? rest)(client);
  };
}
