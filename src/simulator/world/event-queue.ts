import type { Timer } from '../../base/ports/clock.ts';
import { invariant } from './invariant.ts';
import type { VirtualProcess } from './process.ts';

/**
 * An event scheduled at a virtual time. If `process` is set, the event fires only while that
 * process is running. If it is null, the event is unaffected by pauses and crashes.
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
  heapIndex = 0;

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
 * A binary heap of events, ordered by time and then by insertion order. Cancelled events are
 * removed eagerly: most timers get cancelled, and they would otherwise fill the heap.
 */
export class EventQueue {
  readonly #heap: VirtualEvent[] = [];
  #nextSequence = 0;

  get size(): number {
    return this.#heap.length;
  }

  peek(): VirtualEvent | undefined {
    return this.#heap[0];
  }

  push(timeNs: number, process: VirtualProcess | null, action: () => void): VirtualEvent {
    const event = new VirtualEvent(timeNs, this.#nextSequence++, process, action, this);
    this.#heap.push(event);
    this.#siftUp(this.#heap.length - 1, event);
    return event;
  }

  pop(): VirtualEvent | undefined {
    const first = this.#heap[0];
    if (first !== undefined) {
      this.remove(first);
    }
    return first;
  }

  remove(event: VirtualEvent): void {
    invariant(event.queue === this, 'the event is not in this queue');
    event.queue = null;
    const last = this.#heap.pop()!;
    if (last === event) {
      return;
    }

    // The last event fills the gap, and may belong either above or below it.
    const freedIndex = event.heapIndex;
    if (freedIndex > 0 && isBefore(last, this.#heap[(freedIndex - 1) >> 1]!)) {
      this.#siftUp(freedIndex, last);
    } else {
      this.#siftDown(freedIndex, last);
    }
  }

  /** Sifts `event` up from the vacant `startIndex` until the heap order is restored. */
  #siftUp(startIndex: number, event: VirtualEvent): void {
    const heap = this.#heap;
    let index = startIndex;
    while (index > 0) {
      const parent = (index - 1) >> 1;
      const parentEvent = heap[parent]!;
      if (isBefore(parentEvent, event)) {
        break;
      }
      heap[index] = parentEvent;
      parentEvent.heapIndex = index;
      index = parent;
    }
    heap[index] = event;
    event.heapIndex = index;
  }

  /** Sifts `event` down from the vacant `startIndex` until the heap order is restored. */
  #siftDown(startIndex: number, event: VirtualEvent): void {
    const heap = this.#heap;
    let index = startIndex;
    for (let child = 2 * index + 1; child < heap.length; child = 2 * index + 1) {
      let smaller = heap[child]!;
      const sibling = heap[child + 1];
      if (sibling !== undefined && isBefore(sibling, smaller)) {
        smaller = sibling;
        child += 1;
      }
      if (isBefore(event, smaller)) {
        break;
      }
      heap[index] = smaller;
      smaller.heapIndex = index;
      index = child;
    }
    heap[index] = event;
    event.heapIndex = index;
  }
}

function isBefore(a: VirtualEvent, b: VirtualEvent): boolean {
  return a.timeNs < b.timeNs || (a.timeNs === b.timeNs && a.sequence < b.sequence);
}
