// `performance` and `PerformanceObserver` in virtual time. Each process has its own timeline, with
// only its marks and measures: entries such as `gc` would describe the real process.

import { performance } from 'node:perf_hooks';
import type { SimProcess } from '../sim-process.ts';
import { eventLoopUtilization } from './event-loop-metrics.ts';

interface Entry {
  readonly name: string;
  readonly entryType: 'mark' | 'measure';
  readonly startTime: number;
  readonly duration: number;
  readonly detail: unknown;
}

/** A time in milliseconds, or the name of a mark. */
type Moment = number | string;

interface MeasureOptions {
  readonly start?: Moment | undefined;
  readonly end?: Moment | undefined;
  readonly duration?: number;
  readonly detail?: unknown;
}

interface ObserveOptions {
  readonly type?: string;
  readonly entryTypes?: readonly string[];
  readonly buffered?: boolean;
}

class Timeline {
  entries: Entry[] = [];
  readonly listeners = new Set<(entry: Entry) => void>();

  add(fields: Entry): Entry {
    const entry = Object.defineProperty({ ...fields }, 'toJSON', { value: () => fields });
    this.entries.push(entry);
    for (const listener of this.listeners) {
      listener(entry);
    }
    return entry;
  }

  clear(type: Entry['entryType'], name: string | undefined): void {
    this.entries = this.entries.filter((entry) => entry.entryType !== type || entry.name !== (name ?? entry.name));
  }

  measure(name: string, { start, end, duration, detail = null }: MeasureOptions, now: () => number): Entry {
    const startMs = this.#timeOf(start);
    const endMs = this.#timeOf(end) ?? (startMs === undefined || duration === undefined ? now() : startMs + duration);
    const startTime = startMs ?? endMs - (duration ?? endMs);
    return this.add({ name, entryType: 'measure', startTime, duration: endMs - startTime, detail });
  }

  #timeOf(moment: Moment | undefined): number | undefined {
    if (typeof moment !== 'string') {
      return moment;
    }
    const mark = this.entries.findLast(({ name, entryType }) => entryType === 'mark' && name === moment);
    // Node's own milestones, such as `nodeStart`, count as marks.
    if (mark === undefined && !(moment in performance.nodeTiming)) {
      throw new DOMException(`The "${moment}" performance mark has not been set`, 'SyntaxError');
    }
    return mark?.startTime ?? 0;
  }
}

export function createPerformanceGlobals(simProcess: SimProcess): Record<string, object> {
  const { clock } = simProcess.machine;
  const timeOrigin = clock.wallMs() - clock.nowNs() / 1e6;
  const now = (): number => simProcess.readClockNs() / 1e6;
  const timeline = new Timeline();

  const overrides = {
    now,
    timeOrigin,
    ...createQueries(() => timeline.entries),
    mark: (name: unknown, options?: Partial<Entry> | null) => {
      const { startTime = now(), detail = null } = options ?? {};
      return timeline.add({ name: String(name), entryType: 'mark', startTime, duration: 0, detail });
    },
    measure: (name: string, start?: string | MeasureOptions, end?: string) =>
      timeline.measure(name, typeof start === 'object' ? { end, ...start } : { start, end }, now),
    clearMarks: (name?: string) => timeline.clear('mark', name),
    clearMeasures: (name?: string) => timeline.clear('measure', name),
    markResourceTiming: () => undefined,
    clearResourceTimings: () => undefined,
    setResourceTimingBufferSize: () => undefined,
    eventLoopUtilization: eventLoopUtilization.bind(null, clock),
    toJSON: () => ({ timeOrigin }),
  };
  return {
    performance: Object.setPrototypeOf(overrides, performance),
    PerformanceObserver: createObserverClass(simProcess, timeline),
  };
}

function createQueries(entries: () => readonly Entry[]) {
  const getEntries = () => entries().toSorted((a, b) => a.startTime - b.startTime);
  return {
    getEntries,
    getEntriesByType: (type: string) => getEntries().filter(({ entryType }) => entryType === type),
    getEntriesByName: (name: string, type?: string) =>
      getEntries().filter((entry) => entry.name === name && (type === undefined || entry.entryType === type)),
  };
}

function createObserverClass(simProcess: SimProcess, timeline: Timeline): object {
  return class PerformanceObserver {
    static readonly supportedEntryTypes = ['mark', 'measure'];
    readonly #callback: (list: object, observer: object) => void;
    #types: readonly (string | undefined)[] = [];
    #records: Entry[] = [];

    constructor(callback: (list: object, observer: object) => void) {
      this.#callback = callback;
    }

    observe({ type, entryTypes, buffered }: ObserveOptions): void {
      this.#types = entryTypes ?? [...this.#types, type];
      timeline.listeners.add(this.#record);
      if (buffered) {
        timeline.entries.filter(({ entryType }) => entryType === type).forEach(this.#record);
      }
    }

    disconnect(): void {
      timeline.listeners.delete(this.#record);
      this.#types = [];
      this.#records = [];
    }

    takeRecords(): Entry[] {
      return this.#records.splice(0);
    }

    readonly #record = (entry: Entry): void => {
      if (!this.#types.includes(entry.entryType)) {
        return;
      }
      this.#records.push(entry);
      if (this.#records.length === 1) {
        simProcess.scheduleInPhase('immediates', () => this.#deliver());
      }
    };

    #deliver(): void {
      const records = this.takeRecords();
      if (records.length > 0) {
        const list = createQueries(() => records);
        this.#callback(list, this);
      }
    }
  };
}
