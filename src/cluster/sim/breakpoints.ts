// Implements breakpoints (../breakpoints.ts) for simulated nodes.

import type { Breakpoint, Breakpoints, Watch } from '../breakpoints.ts';

type EventListener = (when: Breakpoint['when'], event: string) => void;

/**
 * Maps the calls of a simulated disk to event names, which are the same as in containers. Other
 * calls cause no event.
 */
const eventNames: Readonly<Partial<Record<string, string>>> = {
  write: 'write',
  fdatasync: 'sync',
  'sync-directory': 'sync',
  truncate: 'truncate',
  rename: 'rename',
  remove: 'remove',
};

/** The events of one simulated node. */
export class NodeEvents {
  readonly #listeners = new Set<EventListener>();

  emitCall(when: Breakpoint['when'], kind: string, path: string): void {
    for (const listener of this.#listeners) {
      if (kind in eventNames) {
        listener(when, `${eventNames[kind]} ${path.startsWith('/') ? '' : '/'}${path}`);
      }
    }
  }

  emitOutput(when: Breakpoint['when'], text: string): void {
    for (const listener of this.#listeners) {
      for (const line of text.split('\n')) {
        listener(when, `log ${line.replaceAll('\t', ' ')}`);
      }
    }
  }

  /**
   * Collects the events that `isKept` selects, and calls `onKept` for each. The result's `take`
   * removes and returns the events collected so far, and `end` stops collecting.
   */
  watch(isKept: (...args: Parameters<EventListener>) => boolean, onKept?: (event: string) => void): Watch {
    const events: string[] = [];
    const listener: EventListener = (when, event) => {
      if (isKept(when, event)) {
        events.push(event);
        onKept?.(event);
      }
    };
    this.#listeners.add(listener);
    return { take: async () => events.splice(0), end: async () => void this.#listeners.delete(listener) };
  }
}

export function simulatedBreakpoints(eventsOf: (node: string) => NodeEvents): Breakpoints {
  return {
    // An event is emitted both before and after it happens. Record it only once.
    record: async (node) => eventsOf(node).watch((when) => when === 'before'),
    set: async (node, breakpoint, onReached) => {
      let remaining = breakpoint.nth ?? 1;
      const counts = (event: string): boolean =>
        matches(breakpoint.event, event) && !breakpoint.except?.some((pattern) => matches(pattern, event));
      return eventsOf(node).watch(
        (when, event) => when === breakpoint.when && counts(event) && --remaining === 0,
        onReached,
      );
    },
    // Blocking a single thread is not supported, because simulated nodes have no threads.
    holdThread: null,
  };
}

/**
 * Whether an event matches a pattern in which `*` stands for any text. It avoids regular
 * expressions, which could take exponential time on a pattern with many stars.
 */
function matches(pattern: string, event: string): boolean {
  // No event has a line break, so the added line breaks anchor the pattern at both ends.
  const text = `\n${event}\n`;
  let offset = 0;
  return `\n${pattern}\n`.split('*').every((part) => {
    const index = text.indexOf(part, offset);
    offset = index + part.length;
    return index >= 0;
  });
}
