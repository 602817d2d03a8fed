import type { RecurringSchedule, Schedule } from './nemesis.ts';
/** The period in which a nemesis may inject faults, on the cluster's clock. */
export interface FaultWindow {
  readonly beginNs: number;
  readonly endNs: number;
  /**
   * Whether this nemesis injects the run's first fault. That fault starts early, overlaps no other
   * fault, and preserves a majority if possible.
   */
  readonly injectsFirstFault: boolean;
}

/**
 * Computes the period in which each nemesis in a run may inject faults.
 *
 * The earliest nemesis's first fault starts early, overlaps no other fault, and preserves a
 * majority if possible. This gives every run at least one fault from which the cluster must
 * recover. The other nemeses start afterwards, unless the run is too short. Faults with a fixed
 * time (`at`) are not rescheduled.
 */
export function faultWindows(
  schedules: readonly Schedule[],
  beginNs: number,
  endNs: number,
  testsFailover = false,
): readonly FaultWindow[] {
  const repeated = schedules.filter((schedule) => 'everyMs' in schedule);
  const [first] = repeated.toSorted((a, b) => (a.fromMs ?? 0) - (b.fromMs ?? 0));
  const firstFaultNs = first === undefined ? 0 : ((first.fromMs ?? 0) + minGapMs(first) + first.forMs) * 1e6;

  return schedules.map((schedule) => {
    if ('atMs' in schedule) {
      return { beginNs: beginNs + schedule.atMs * 1e6, endNs, injectsFirstFault: false };
    }

    const { fromMs = 0, untilMs = Number.POSITIVE_INFINITY } = schedule;
    const requested = { beginNs: beginNs + fromMs * 1e6, endNs: Math.min(endNs, beginNs + untilMs * 1e6) };
    if (schedule === first) {
      return { ...requested, injectsFirstFault: testsFailover || repeated.length > 1 };
    }

    // Start after the first fault, but early enough for one round of this nemesis.
    const startNs = Math.min(beginNs + firstFaultNs, requested.endNs - schedule.everyMs * 1e6);
    return { ...requested, beginNs: Math.max(requested.beginNs, startNs), injectsFirstFault: false };
  });
}

/** Half of the mean pause between two faults. Pauses are one to three times this long. */
export function minGapMs({ everyMs, forMs }: RecurringSchedule): number {
  return (everyMs - forMs) / 2;
}
