// Combinators for operation generators, as in Jepsen. A generator is asked whenever a client is
// idle, and returns an operation, `pending` (nothing yet) or `done` (nothing ever again). The
// combinators hold per-run state, so create them in the workload's `start`.

import { assert } from '../base/assert.ts';
import type { IdleClient, OperationGenerator } from './workload.ts';

/**
 * Picks a generator at random by weight: `mix([4, add], [1, read])` adds four times as often as it
 * reads. A generator that is done drops out. If the chosen one is pending, the others are asked in
 * order.
 */
export function mix(
  ...choices: readonly (readonly [weight: number, generator: OperationGenerator])[]
): OperationGenerator {
  let remaining = choices;
  return (client) => {
    while (remaining.length > 0) {
      const choice = pickWeighted(remaining, client);
      const [, generator] = choice;
      const result = generator(client);
      if (result !== 'pending' && result !== 'done') {
        return result;
      }
      const others = remaining.filter((other) => other !== choice);
      if (result === 'pending') {
        return firstAvailable(others, client);
      }
      remaining = others;
    }
    return 'done';
  };
}

type Weighted = readonly [weight: number, generator: OperationGenerator];

function pickWeighted(choices: readonly Weighted[], { random }: IdleClient): Weighted {
  const total = choices.reduce((sum, [weight]) => sum + weight, 0);
  const threshold = random.fraction();
  let sum = 0;
  const picked = choices.find(([weight]) => {
    sum += weight;
    return threshold < sum / total;
  });
  const last = choices.at(-1);
  assert(last !== undefined, 'a weighted choice needs at least one option');
  return picked ?? last;
}

function firstAvailable(choices: readonly Weighted[], client: IdleClient): ReturnType<OperationGenerator> {
  for (const [, generator] of choices) {
    const result = generator(client);
    if (typeof result === 'object') {
      return result;
    }
  }
  return 'pending';
}

/** Ends the generator after the given number of operations. */
export function limit(operations: number, generator: OperationGenerator): OperationGenerator {
  let remaining = operations;
  return (client) => {
    if (remaining === 0) {
      return 'done';
    }
    const result = generator(client);
    if (typeof result === 'object') {
      remaining--;
    }
    return result;
  };
}

/** Ends the generator `durationMs` after its first call. */
export function timeLimit(durationMs: number, generator: OperationGenerator): OperationGenerator {
  let endMs: number | null = null;
  return (client) => {
    endMs ??= client.elapsedMs + durationMs;
    return client.elapsedMs < endMs ? generator(client) : 'done';
  };
}

/**
 * Spaces operations `meanMs` apart on average, using random intervals between 0 and twice `meanMs`.
 */
export function stagger(meanMs: number, generator: OperationGenerator): OperationGenerator {
  let nextMs: number | null = null;
  return (client) => {
    const { elapsedMs, random } = client;
    nextMs ??= elapsedMs;
    if (elapsedMs < nextMs) {
      return 'pending';
    }
    const result = generator(client);
    // Add the interval to the time at which this operation was due, not to the current time. Calls
    // arrive slightly late, so the rate would otherwise be too low. Never schedule in the past,
    // though, or a pause in the load would be followed by a burst.
    if (typeof result === 'object') {
      nextMs = Math.max(nextMs + 2 * meanMs * random.fraction(), elapsedMs);
    }
    return result;
  };
}

/**
 * Runs generators in sequence. Each starts once the previous one has ended and all of its
 * operations have completed.
 */
export function phases(...generators: readonly OperationGenerator[]): OperationGenerator {
  let current = 0;
  let isDraining = false;
  return (client) => {
    for (;;) {
      if (isDraining && client.busyClients > 0) {
        return 'pending';
      }
      isDraining = false;
      const result = generators[current]?.(client) ?? 'done';
      if (result !== 'done' || current >= generators.length) {
        return result;
      }
      current++;
      isDraining = true;
    }
  };
}

/**
 * Reserves clients for generators. With `reserve([2, backUp], write)`, clients 0 and 1 only make
 * backups, and all others write.
 */
export function reserve(
  ...groups: readonly [...(readonly [clients: number, generator: OperationGenerator])[], OperationGenerator]
): OperationGenerator {
  const rest = groups.at(-1) as OperationGenerator;
  const reserved = groups.slice(0, -1) as readonly (readonly [number, OperationGenerator])[];
  return (client) => {
    let end = 0;
    for (const [clients, generator] of reserved) {
      end += clients;
      if (client.number < end) {
        return generator(client);
      }
    }
    return rest(client);
  };
}
