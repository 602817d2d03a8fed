import fc from 'fast-check';
import { expect, it } from 'vitest';
import { type Random, seededRandom } from '../../../src/base/random.ts';
import type { ProtocolRule, RuleViolation } from '../../../src/checker/protocol.ts';
import { Tracer } from '../../../src/node/program/tracer.ts';
import type { Step } from '../../../src/raft/protocol/events.ts';
import type { NodeId } from '../../../src/raft/protocol/messages.ts';
import { TraceMonitor } from '../../../src/raft-rules/monitors/trace-monitor.ts';
import { parseTraceLine } from '../../../src/raft-rules/parse-trace.ts';
import type { TraceEvent } from '../../../src/raft-rules/trace.ts';
import { mutants } from '../../raft/protocol/mutants.ts';
import { Player, type Schedule, schedules } from '../../raft/protocol/schedules.ts';
import { scaled } from '../../support/scale.ts';

interface Found {
  /** The violations found by the simulation's monitor, which sees the nodes' states. */
  readonly seen: readonly RuleViolation[];
  /**
   * The violations found in complete, correctly ordered traces, and in traces like those of real
   * nodes.
   */
  readonly whole: readonly RuleViolation[];
  readonly real: readonly RuleViolation[];
}

/** Collects the traces of all nodes during a schedule. */
class Traces {
  readonly #boots: { readonly node: NodeId; readonly events: TraceEvent[] }[] = [];
  #now = 0;

  traceOf(node: NodeId): Tracer {
    const events: TraceEvent[] = [];
    this.#boots.push({ node, events });
    const boot = this.#boots.filter((other) => other.node === node).length;
    const append = (line: string): void => {
      const event = parseTraceLine(line);
      if (event === null) {
        throw new Error(`no line of a trace: ${line}`);
      }
      events.push(event);
    };
    return new Tracer({ nowNs: () => ++this.#now, append }, node, boot, (payload) => new TextDecoder().decode(payload));
  }

  whole(): TraceEvent[] {
    return this.#boots.flatMap(({ events }) => events).sort((a, b) => a.time - b.time);
  }

  /**
   * Traces as real nodes write them: the clocks differ, and lines are missing at the end of each
   * incarnation except the last.
   */
  real(random: Random): TraceEvent[] {
    const offsets = new Map<NodeId, number>();
    const kept = this.#boots.flatMap(({ node, events }) => {
      const offset = offsets.get(node) ?? random.integer(0, 300);
      offsets.set(node, offset);
      return events
        .slice(0, events.length - random.integer(0, 12))
        .map((event) => ({ ...event, time: event.time + offset }));
    });
    return kept.sort((a, b) => a.time - b.time);
  }
}

export function violationsIn(events: readonly TraceEvent[]): RuleViolation[] {
  const reported: RuleViolation[] = [];
  const monitor = new TraceMonitor((violations) => reported.push(violations));
  for (const event of events) {
    monitor.addEvent(event);
  }
  return reported;
}

export function played({ config, events: faults }: Schedule, random: Random, step?: Step): Found {
  const traces = new Traces();
  const player = new Player(config, { ...(step && { step }), traceOf: (node) => traces.traceOf(node), goesOn: true });
  try {
    for (const fault of faults) {
      player.play(fault);
    }
  } catch {
    // A violated client guarantee is thrown as an exception.
  }
  return {
    seen: player.cluster.violations,
    whole: violationsIn(traces.whole()),
    real: violationsIn(traces.real(random)),
  };
}

/**
 * Rules about stable facts, which can be checked in traces. The others need the states of several
 * nodes at the same time.
 */
const traceableRules: readonly ProtocolRule[] = [
  ...(['election-safety', 'leader-completeness', 'state-machine-safety', 'snapshot', 'same-delivery'] as const),
];

export const mutations: readonly (readonly [string, number])[] = [
  ['a node votes for any log', scaled(40, 300)],
  ['a node forgets whom it has voted for', 300],
  ['members are changed at once, without a joint configuration', 1000],
];

export function testMutations(cases: typeof mutations): void {
  it.each(cases)('finds the same violations in complete traces as in node states if %s', (name, numRuns) => {
    const random = seededRandom(7);
    const step = mutants.find((mutant) => mutant.name === name)?.step;
    const ofFacts = (rules: readonly RuleViolation[]) => rules.filter(({ rule }) => traceableRules.includes(rule));
    let count = 0;
    for (const schedule of fc.sample(schedules, { numRuns, seed: 7 })) {
      const { seen, whole } = played(schedule, random, step);
      expect(ofFacts(whole)).toEqual(ofFacts(seen));
      count += ofFacts(seen).length;
    }
    expect(count).toBeGreaterThan(0);
  });
}
