import * as fc from 'fast-check';
import { expect, it, type TestOptions } from 'vitest';
import { type Random, seededRandom } from '../../../src/base/random.ts';
import type { ProtocolRule, RuleViolation } from '../../../src/checker/protocol.ts';
import { Tracer } from '../../../src/node/probe/tracer.ts';
import type { Step } from '../../../src/raft/protocol/events.ts';
import type { NodeId } from '../../../src/raft/protocol/messages.ts';
import { TraceMonitor } from '../../../src/raft-rules/monitors/trace-monitor.ts';
import { parseTraceLine } from '../../../src/raft-rules/parse-trace.ts';
import type { TraceEvent } from '../../../src/raft-rules/trace.ts';
import { mutants } from '../../raft/protocol/mutants.ts';
import { Player, type Schedule, schedules } from '../../raft/protocol/schedules.ts';
import { scaled } from '../../support/scale.ts';
import { threeNodes, violationsIn } from './violations.ts';

const nodes = [...'abcdefg'];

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
      const event = parseTraceLine(line, node);
      if (event === null || event.event === 'invalid') {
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

function played({ config, events: faults }: Schedule, random: Random, step?: Step): Found {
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
    whole: violationsIn(traces.whole(), { nodes }),
    real: violationsIn(traces.real(random), { nodes }),
  };
}

/**
 * Rules about stable facts, which can be checked in traces. The others need the states of several
 * nodes at the same time.
 */
const traceableRules: readonly ProtocolRule[] = [
  ...(['election-safety', 'leader-completeness', 'state-machine-safety', 'snapshot', 'same-delivery'] as const),
];

const mutations: readonly (readonly [string, number])[] = [
  ['a node votes for any log', scaled(40, 300)],
  ['a node forgets whom it has voted for', 300],
  ['members are changed at once, without a joint configuration', 1000],
];

function testMutations(cases: typeof mutations, options: TestOptions): void {
  it.each(cases)(
    'finds the same violations in complete traces as in node states if %s',
    options,
    async (name, numRuns) => {
      const random = seededRandom(7);
      const step = mutants.find((mutant) => mutant.name === name)?.step;
      const ofFacts = (rules: readonly RuleViolation[]) => rules.filter(({ rule }) => traceableRules.includes(rule));
      let count = 0;
      for (const schedule of await fc.sample(schedules, { numRuns, seed: 7 })) {
        const { seen, whole } = played(schedule, random, step);
        expect(ofFacts(whole)).toEqual(ofFacts(seen));
        count += ofFacts(seen).length;
      }
      expect(count).toBeGreaterThan(0);
    },
  );
}

it('accepts the traces of correct nodes, despite faults, wrong clocks and missing last lines', {
  tags: 'integration',
}, async () => {
  const random = seededRandom(7);
  for (const schedule of await fc.sample(schedules, { numRuns: scaled(40), seed: 7 })) {
    expect(played(schedule, random)).toEqual({ seen: [], whole: [], real: [] });
  }
});

testMutations(mutations.slice(0, 1), { tags: 'integration' });
testMutations(mutations.slice(1), { tags: 'slow' });

it.each<[string, ProtocolRule, RegExp]>([
  [
    'a leader counts what it has not written',
    'durable-log',
    /^\w had confirmed entry \d+ as stored, but restarted without it: its log ends at \d+$/,
  ],
  [
    'a node forgets whom it has voted for',
    'durable-vote',
    /^\w had cast its vote for \w in term \d+, but restarted without it$/,
  ],
])('reports the rule violated across a restart if %s', { tags: 'integration' }, async (name, rule, sentence) => {
  const random = seededRandom(7);
  const step = mutants.find((mutant) => mutant.name === name)?.step;
  let violations: RuleViolation | undefined;
  const keepsRule = fc.property(schedules, (schedule) => {
    violations = played(schedule, random, step).real.find((found) => found.rule === rule);
    return violations === undefined;
  });
  await expect(fc.assert(keepsRule, { numRuns: 300, seed: 7, endOnFailure: true })).rejects.toThrow();
  expect(violations?.sentence).toMatch(sentence);
});

const line = { time: 0, node: 'n1', boot: 1 };
const members = ['n1', 'n2', 'n3'].map((id) => ({ id, role: 'voter' }));
const log = { index: 0, lastTerm: 0, snapshot: 0, terms: [[0, 0]], configurations: [{ index: 0, members }] } as const;
const recovered: TraceEvent = { ...line, event: 'recovered', term: 1, votedFor: null, ...log };

it('reports gaps in traces, but not incomplete last lines of killed nodes', () => {
  const monitor = new TraceMonitor(() => {}, threeNodes);
  const step: TraceEvent = { ...line, event: 'durable', index: 0 };
  monitor.addEvent(recovered, 0);
  monitor.markGap('n1', false);
  monitor.addEvent({ ...recovered, boot: 2 }, 0);
  expect([...monitor.incompleteNodes]).toEqual([]);
  monitor.markGap('n1', false);
  monitor.addEvent({ ...step, boot: 2 }, 0);
  expect([...monitor.incompleteNodes]).toEqual(['n1']);
  // The trace was cut off here because it is too long.
  monitor.markGap('n2', true);
  expect([...monitor.incompleteNodes]).toEqual(['n1', 'n2']);
});
