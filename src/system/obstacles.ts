import { ChaosError, UsageError } from '../base/errors.ts';
import { getOrCreate } from '../base/multimap.ts';

/** Something that is not simulated. The message says what and where, and identifies it. */
interface Obstacle {
  readonly message: string;
  readonly remedy?: string | undefined;
}

/**
 * Everything that keeps the programs of one run from being simulated. The run ends with one error
 * that lists it all.
 */
export class Obstacles {
  readonly #found = new Map<string, { readonly remedy: string; readonly nodes: Set<string> }>();
  readonly #suspects = new Map<string, Obstacle>();
  readonly #onAdd: () => void;

  constructor(onAdd: () => void) {
    this.#onAdd = onAdd;
  }

  get isEmpty(): boolean {
    return this.#found.size === 0;
  }

  has({ message }: Obstacle): boolean {
    return this.#found.has(message);
  }

  /** Returns false if this node has reported the obstacle before. */
  add(node: string, { message, remedy = 'Turn off what needs it, or use --backend docker.' }: Obstacle): boolean {
    const { nodes } = getOrCreate(this.#found, message, () => ({ remedy, nodes: new Set<string>() }));
    const isNew = !nodes.has(node);
    nodes.add(node);
    this.#onAdd();
    return isNew;
  }

  /** Notes a refusal that a program may survive. It is listed only if the system does not start. */
  suspect(obstacle: Obstacle): void {
    this.#suspects.set(obstacle.message, obstacle);
  }

  /** Adds the suspects to the error of a failed start, and returns it. */
  withSuspects(error: unknown): unknown {
    const items = [...this.#suspects.values()]
      .filter((suspect) => !this.has(suspect))
      .map(({ message, remedy }) => `\n  - ${message}\n    ${remedy}`);
    if (error instanceof ChaosError && items.length > 0) {
      error.message = `${error.message.trimEnd()}\nThese failed too, but the programs may not need them:${items.join('')}`;
    }
    return error;
  }

  toError(system: string): UsageError {
    const items = [...this.#found].map(
      ([message, { remedy, nodes }], index) => `\n  ${index + 1}. ${[...nodes].join(', ')}: ${message}\n     ${remedy}`,
    );
    return new UsageError('not-simulated', `${system} cannot be simulated:${items.join('')}`, {
      remedy: 'Code that did not run may have more obstacles. See docs/guides/backends.md.',
    });
  }
}
