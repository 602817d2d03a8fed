import { readFileSync } from 'node:fs';
import { startLagMonitor } from '../../base/real/lag-monitor.ts';
import type { MachineLoadValue } from '../../history/event-values.ts';
import type { MachineMeter } from '../cluster.ts';
import type { AgentLink } from './agent-link.ts';

type Pressure = NonNullable<MachineLoadValue['pressurePercent']>;

/**
 * Measures machine load using data from this process, the agents and the kernel. The delays
 * are independent of the program under test.
 */
export class AgentMeter implements MachineMeter {
  readonly #links: ReadonlyMap<string, AgentLink>;
  readonly #lagMonitor = startLagMonitor();
  #previousPressure = readPressure();

  constructor(links: ReadonlyMap<string, AgentLink>) {
    this.#links = links;
  }

  async measure(): Promise<MachineLoadValue> {
    const responses = await Promise.all(
      [...this.#links].map(async ([node, link]) => {
        // Skip agents that do not respond. Their loss is reported elsewhere.
        const load = await link.request('load', {}).catch(() => null);
        return load === null ? [] : [{ node, ...load }];
      }),
    );
    const loads = responses.flat();
    const usages = loads.flatMap(({ node, usage }) => (usage === undefined ? [] : [[node, usage] as const]));

    const now = readPressure();
    const pressurePercent = pressureBetween(this.#previousPressure, now);
    this.#previousPressure = now;

    const valuesByNode = (select: (load: (typeof loads)[number]) => number | null): Record<string, number> =>
      Object.fromEntries(
        loads.flatMap((load) => {
          const value = select(load);
          return value === null ? [] : [[load.node, Math.round(value)]];
        }),
      );
    return {
      timersLateMs: {
        controller: Math.round(this.#lagMonitor.takeMaxLagMs()),
        ...valuesByNode((load) => load.timersLateMs),
      },
      processorWaitMs: valuesByNode((load) => load.processorWaitMs),
      diskWriteMs: valuesByNode((load) => load.diskWriteMs),
      pressurePercent,
      usage: usages.length === 0 ? undefined : Object.fromEntries(usages),
    };
  }

  stop(): void {
    this.#lagMonitor.stop();
  }
}

interface PressureTotals {
  readonly atMs: number;
  /**
   * For each resource, the total time since boot during which at least one process was stalled on
   * it, in milliseconds.
   */
  readonly waitedMs: Pressure;
}

/**
 * Reads the kernel's pressure counters from `/proc/pressure`. Returns null if they are unavailable,
 * as on kernels before Linux 4.20.
 */
function readPressure(): PressureTotals | null {
  const waitedMs = (resource: keyof Pressure): number => {
    const total = /^some .*total=(\d+)/.exec(readFileSync(`/proc/pressure/${resource}`, 'utf8'))?.[1];
    return Number(total) / 1000;
  };
  try {
    const atMs = performance.now();
    return { atMs, waitedMs: { cpu: waitedMs('cpu'), io: waitedMs('io'), memory: waitedMs('memory') } };
  } catch {
    return null;
  }
}

function pressureBetween(before: PressureTotals | null, now: PressureTotals | null): Pressure | null {
  if (before === null || now === null) {
    return null;
  }
  const percent = (resource: keyof Pressure): number => {
    const fraction = (now.waitedMs[resource] - before.waitedMs[resource]) / (now.atMs - before.atMs);
    return Math.round(Math.min(1, fraction) * 100);
  };
  return { cpu: percent('cpu'), io: percent('io'), memory: percent('memory') };
}
