import { ChaosError, UsageError } from '../base/errors.ts';

/**
 * An obstacle is something that a program uses but that cannot be simulated, such as a child
 * process. `message` says what it is and where it is used. Obstacles with the same message count as
 * one.
 */
interface Obstacle {
  readonly message: string;
  readonly remedy?: string | undefined;
}

/** Collects the obstacles of all programs in a run, so that a single error can list them all. */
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

  /** Records an obstacle. Returns false if this node has reported it before. */
  add(node: string, { message, remedy = 'Turn off what needs it, or use --backend docker.' }: Obstacle): boolean {
    const { nodes } = this.#found.getOrInsertComputed(message, () => ({ remedy, nodes: new Set<string>() }));
    const isNew = !nodes.has(node);
    nodes.add(node);
    this.#onAdd();
    return isNew;
  }

  /**
   * Records a *suspect*: an obstacle that the program may be able to do without. Suspects are
   * reported only if the system fails to start.
   */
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
      remedy: 'The list may be incomplete, because it covers only the code that ran. See docs/guides/backends.md.',
    });
  }
}
