interface Deadline {
  readonly atMs: number;
  readonly key: string;
}

/**
 * Keys sorted by expiry time, in a binary heap. When a key gets a new deadline, the old one stays
 * in the heap and is ignored later.
 */
export class Deadlines {
  #heap: Deadline[] = [];

  get size(): number {
    return this.#heap.length;
  }

  add(key: string, atMs: number): void {
    let index = this.#heap.length;
    for (let parent = (index - 1) >> 1; index > 0 && this.#deadlineAt(parent) > atMs; parent = (index - 1) >> 1) {
      this.#heap[index] = this.#heap[parent] as Deadline;
      index = parent;
    }
    this.#heap[index] = { key, atMs };
  }

  isDue(nowMs: number): boolean {
    return this.#deadlineAt(0) <= nowMs;
  }

  /** Removes and returns the earliest deadline, if it is not later than `nowMs`. */
  takeDue(nowMs: number): Deadline | null {
    const [first] = this.#heap;
    if (first === undefined || first.atMs > nowMs) {
      return null;
    }
    const last = this.#heap.pop() as Deadline;
    if (this.#heap.length > 0) {
      this.#siftDown(last);
    }
    return first;
  }

  clear(): void {
    this.#heap = [];
  }

  /** Inserts a deadline at the top of the heap, and moves it down to its place. */
  #siftDown(deadline: Deadline): void {
    let index = 0;
    for (;;) {
      const left = 2 * index + 1;
      const child = this.#deadlineAt(left + 1) < this.#deadlineAt(left) ? left + 1 : left;
      if (this.#deadlineAt(child) >= deadline.atMs) {
        break;
      }
      this.#heap[index] = this.#heap[child] as Deadline;
      index = child;
    }
    this.#heap[index] = deadline;
  }

  #deadlineAt(index: number): number {
    return this.#heap[index]?.atMs ?? Number.POSITIVE_INFINITY;
  }
}
