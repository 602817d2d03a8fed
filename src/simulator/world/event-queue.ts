import type { Timer } from '../../base/ports/clock.ts';
import { invariant } from './invariant.ts';
import type { VirtualProcess } from './process.ts';

/**
 * An event scheduled at a virtual time. If `process` is set, the event fires only while that process is running. If it is null, the event is
 * unaffected by pauses and crashes.
 */
export class VirtualEvent implements Timer {
  readonly timeNs: number;
  readonly sequence: number;
  readonly process: VirtualProcess | null;
  /** The function to call when the event fires. Null if the event was cancelled. */
  action: (() => void) | null;
  /** The queue that holds the event. Null once the event has been removed. */
  queue: EventQueue | null;
  /** The event's index in the queue's heap. */
  place = 0;

  constructor(
    timeNs: number,
    sequence: number,
    process: VirtualProcess | null,
    action: () => void,
    queue: EventQueue | null,
  ) {
    this.timeNs = timeNs;
    this.sequence = sequence;
    this.process = process;
    this.action = action;
    this.queue = queue;
  }

  cancel(): void {
    this.action = null;
    this.queue?.remove(this);
  }
}

/**
 * A binary heap of events, ordered by time and then by insertion order. Cancelled events are removed eagerly: most timers get cancelled, and they
 * would otherwise fill the heap.
 */
export class EventQueue {
  readonly #heap: VirtualEvent[] = [];
  #pushed = 0;

  get size(): number {
    return this.#heap.length;
  }

  peek(): VirtualEvent | undefined {
    return this.#heap[0];
  }

  push(timeNs: number, process: VirtualProcess | null, action: () => void): VirtualEvent {
    const event = new VirtualEvent(timeNs, this.#pushed++, process, action, this);
    this.#heap.push(event);
    this.#rise(this.#heap.length - 1, event);
    return event;
  }

  pop(): VirtualEvent | undefined {
    const first = this.#heap[0];
    if (first !== undefined) this.remove(first);
    return first;
  }

  remove(event: VirtualEvent): void {
    invariant(event.queue === this, 'only an event that waits here is taken out');
    event.queue = null;
    const last = this.#heap.pop() as VirtualEvent;
    if (last === event) return;
    const hole = event.place;
    if (hole > 0 && before(last, this.#heap[(hole - 1) >> 1] as VirtualEvent)) this.#rise(hole, last);
    else this.#sink(hole, last);
  }

  /** Sifts `event` up from the vacant index `hole` until the heap order is restored. */
  #rise(hole: number, event: VirtualEvent): void {
    const heap = this.#heap;
    let at = hole;
    while (at > 0) {
      const parent = (at - 1) >> 1;
      const above = heap[parent] as VirtualEvent;
      if (before(above, event)) break;
      heap[at] = above;
      above.place = at;
      at = parent;
    }
    heap[at] = event;
    event.place = at;
  }

  /** Sifts `event` down from the vacant index `hole` until the heap order is restored. */
  #sink(hole: number, event: VirtualEvent): void {
    const heap = this.#heap;
    let at = hole;
    for (let child = 2 * at + 1; child < heap.length; child = 2 * at + 1) {
      let smaller = heap[child] as VirtualEvent;
      const other = heap[child + 1];
      if (other !== undefined && before(other, smaller)) {
        smaller = other;
        child += 1;
      }
      if (before(event, smaller)) break;
      heap[at] = smaller;
      smaller.place = at;
      at = child;
    }
    heap[at] = event;
    event.place = at;
  }
}

function before(a: VirtualEvent, b: VirtualEvent): boolean {
  return a.timeNs < b.timeNs || (a.timeNs === b.timeNs && a.sequence < b.sequence);
}
