import type { Condition, Expiry, Read, Write } from './commands.ts';
import { Deadlines } from './deadlines.ts';
import { array, bulk, failure, integer, nil, ok } from './resp.ts';
import { isInt64, parseInteger } from './set-options.ts';

interface Entry {
  readonly value: string;
  /** When the key expires, on the store's clock. Infinity for never. */
  readonly deadlineMs: number;
}

const never = Number.POSITIVE_INFINITY;

/**
 * Keys and values, which may expire. The store has a logical clock that only `advance` moves. So
 * all nodes that execute the same commands have the same content.
 */
export class Store {
  #entries = new Map<string, Entry>();
  readonly #deadlines = new Deadlines();
  #volatile = 0;
  #timeMs = 0;

  get size(): number {
    return this.#entries.size;
  }

  /** The number of keys that can expire. */
  get volatile(): number {
    return this.#volatile;
  }

  get timeMs(): number {
    return this.#timeMs;
  }

  /** Sets the clock forward, and removes the keys that have expired. */
  advance(timeMs: number): void {
    if (timeMs <= this.#timeMs) {
      return;
    }
    this.#timeMs = timeMs;
    for (let due = this.#deadlines.takeDue(timeMs); due !== null; due = this.#deadlines.takeDue(timeMs)) {
      if (this.#entries.get(due.key)?.deadlineMs === due.atMs) {
        this.#delete(due.key);
      }
    }
  }

  /** Executes a write and returns its reply. */
  execute(write: Write): string {
    switch (write.type) {
      case 'set':
        return this.#setIf(write);
      case 'set-all':
        for (const [key, value] of write.pairs) {
          this.#set(key, value, never);
        }
        return ok;
      case 'delete':
        return integer(write.keys.filter((key) => this.#delete(key)).length);
      case 'add':
        return this.#add(write.key, write.by);
      case 'expire':
        return this.#expire(write.key, write.afterMs);
      case 'persist':
        return this.#persist(write.key);
    }
  }

  /** Returns the reply to a read. `nowMs` is used for the remaining time to live. */
  query(read: Read, nowMs: number): string {
    switch (read.type) {
      case 'get':
        return this.#get(read.key);
      case 'get-all':
        return array(read.keys.map((key) => this.#get(key)));
      case 'exists':
        return integer(read.keys.filter((key) => this.#entries.has(key)).length);
      case 'time-to-live':
        return integer(this.#timeToLive(read.key, read.unitMs, Math.max(nowMs, this.#timeMs)));
      case 'size':
        return integer(this.#entries.size);
    }
  }

  /** Whether the reply would include a key whose deadline is before `timeMs`. */
  touchesExpiredKey(read: Read, timeMs: number): boolean {
    switch (read.type) {
      case 'get':
      case 'time-to-live':
        return this.#isExpired(read.key, timeMs);
      case 'get-all':
      case 'exists':
        return read.keys.some((key) => this.#isExpired(key, timeMs));
      case 'size':
        return this.#deadlines.isDue(timeMs);
    }
  }

  /** All entries. The deadline is null for keys that do not expire. */
  *entries(): Generator<readonly [key: string, value: string, deadlineMs: number | null]> {
    for (const [key, { value, deadlineMs }] of this.#entries) {
      yield [key, value, deadlineMs === never ? null : deadlineMs];
    }
  }

  /** Removes all entries and sets the clock. `put` then adds the entries of a snapshot. */
  reset(timeMs: number): void {
    this.#entries = new Map();
    this.#deadlines.clear();
    this.#volatile = 0;
    this.#timeMs = timeMs;
  }

  put(key: string, value: string, deadlineMs: number | null): void {
    this.#set(key, value, deadlineMs ?? never);
  }

  #get(key: string): string {
    const entry = this.#entries.get(key);
    return entry === undefined ? nil : bulk(entry.value);
  }

  #isExpired(key: string, timeMs: number): boolean {
    return (this.#entries.get(key)?.deadlineMs ?? never) <= timeMs;
  }

  #timeToLive(key: string, unitMs: number, nowMs: number): number {
    const entry = this.#entries.get(key);
    if (entry === undefined) {
      return -2;
    }
    return entry.deadlineMs === never ? -1 : Math.round((entry.deadlineMs - nowMs) / unitMs);
  }

  #setIf({ key, value, condition, expiry, returnsOld }: Write & { readonly type: 'set' }): string {
    const entry = this.#entries.get(key);
    const holds = conditionHolds(condition, entry);
    if (holds) {
      this.#set(key, value, this.#deadlineOf(expiry, entry));
    }
    if (returnsOld) {
      return entry === undefined ? nil : bulk(entry.value);
    }
    return holds ? ok : nil;
  }

  #deadlineOf(expiry: Expiry, entry: Entry | undefined): number {
    switch (expiry.type) {
      case 'never':
        return never;
      case 'as-before':
        return entry?.deadlineMs ?? never;
      case 'after':
        return this.#timeMs + expiry.ms;
      case 'at':
        return expiry.ms;
    }
  }

  #add(key: string, by: bigint): string {
    const entry = this.#entries.get(key);
    const before = parseInteger(entry?.value ?? '0');
    if (before === null) {
      return failure('ERR value is not an integer or out of range');
    }
    const sum = before + by;
    if (!isInt64(sum)) {
      return failure('ERR increment or decrement would overflow');
    }
    this.#set(key, String(sum), entry?.deadlineMs ?? never);
    return integer(sum);
  }

  #expire(key: string, afterMs: number): string {
    const entry = this.#entries.get(key);
    if (entry === undefined) {
      return integer(0);
    }
    this.#set(key, entry.value, this.#timeMs + afterMs);
    return integer(1);
  }

  #persist(key: string): string {
    const entry = this.#entries.get(key);
    if (entry === undefined || entry.deadlineMs === never) {
      return integer(0);
    }
    this.#set(key, entry.value, never);
    return integer(1);
  }

  /** A deadline in the past deletes the key. */
  #set(key: string, value: string, deadlineMs: number): void {
    if (deadlineMs <= this.#timeMs) {
      this.#delete(key);
      return;
    }
    const before = this.#entries.get(key)?.deadlineMs ?? never;
    this.#entries.set(key, { value, deadlineMs });
    if (before === deadlineMs) {
      return;
    }
    if (before !== never) {
      this.#volatile--;
    }
    if (deadlineMs === never) {
      return;
    }
    this.#volatile++;
    this.#deadlines.add(key, deadlineMs);
    if (this.#deadlines.size > 2 * this.#volatile + 1000) {
      this.#rebuildDeadlines();
    }
  }

  #delete(key: string): boolean {
    const entry = this.#entries.get(key);
    if (entry === undefined) {
      return false;
    }
    this.#entries.delete(key);
    if (entry.deadlineMs !== never) {
      this.#volatile--;
    }
    return true;
  }

  /**
   * Removes outdated deadlines. This happens when there are about as many of them as current ones,
   * so that it rarely costs time.
   */
  #rebuildDeadlines(): void {
    this.#deadlines.clear();
    for (const [key, { deadlineMs }] of this.#entries) {
      if (deadlineMs !== never) {
        this.#deadlines.add(key, deadlineMs);
      }
    }
  }
}

function conditionHolds(condition: Condition, entry: Entry | undefined): boolean {
  switch (condition.type) {
    case 'none':
      return true;
    case 'absent':
      return entry === undefined;
    case 'present':
      return entry !== undefined;
    case 'equal':
      return entry?.value === condition.value;
  }
}
