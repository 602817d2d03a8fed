import type { MemoryWorld } from '../../simulator/world/world.ts';

/** The listeners for one kind of event in a simulated cluster. */
export class Listeners<Event> {
  readonly #clock: MemoryWorld['clock'];
  readonly #listeners: ((event: Event) => void)[] = [];

  constructor(clock: MemoryWorld['clock']) {
    this.#clock = clock;
  }

  add(listener: (event: Event) => void): void {
    this.#listeners.push(listener);
  }

  /**
   * Calls the listeners in a separate simulation event, so that an error in a listener is not
   * attributed to the node whose code is running when `notify` is called.
   */
  notify(event: Event): void {
    this.#clock.schedule(0, () => {
      for (const listener of this.#listeners) {
        listener(event);
      }
    });
  }
}
