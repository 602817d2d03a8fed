// Notices the unusual steps of nodes, from the best source that the cluster has: the triggers of
// a monitored simulation, the trace of a simulated node, or else changes of the node's status.
// Replicating entries is not unusual, because a node does that all the time.

import { shortenError } from '../../base/error-text.ts';
import { recordOf, tryParseJson } from '../../base/value-checks.ts';
import type { Cluster } from '../../cluster/cluster.ts';
import { isMonitored } from '../../cluster/inspector.ts';
import type { ReportedStatus } from '../../cluster/reports.ts';
import { triggerDetectors } from '../../cluster/triggers.ts';
import type { ClusterView } from '../../cluster/view.ts';
import type { EventTopic, TriggerKind } from '../../history/episode.ts';
import type { Countdown } from './countdown.ts';

/** A step of a node, as in `starts an election`. */
type NodeEvent = readonly [deed: string, topic?: EventTopic];
/** Gets undefined for routine work. */
type Listener = (event: NodeEvent | undefined) => void;

const pollsPerElection = 16;

/** Whether single steps of the protocol are seen as they happen. */
export function seesProtocol(cluster: Cluster): boolean {
  const { traceFile } = cluster.system.observer ?? {};
  const hasTraces = traceFile !== undefined && (traceFile.when?.(cluster.plan.options) ?? true);
  return isMonitored(cluster) || (cluster.inspector !== null && hasTraces);
}

export interface SeenEvent {
  readonly node: string;
  readonly deed: string;
}

interface AwaitedEvent {
  readonly nodes: readonly string[];
  /** `elected` is the one event of the topic `election` in which a node wins. */
  readonly topic?: EventTopic | 'elected';
  readonly nth: number;
  readonly timeoutMs: number;
  readonly electionMs: number;
}

/** Resolves to the nth event of these nodes from now, or to null after `timeoutMs`. */
export async function awaitEvent(
  cluster: Cluster,
  view: ClusterView,
  countdown: Countdown,
  { nodes, topic, nth, timeoutMs, electionMs }: AwaitedEvent,
): Promise<SeenEvent | null> {
  const { inspector } = cluster;
  if (!seesProtocol(cluster) && !view.hasStatus) {
    return null;
  }
  const timeout = countdown.fork();
  const events: SeenEvent[] = [];
  const counts = (event: NodeEvent) =>
    topic === 'elected' ? event === triggerEvents.elected : topic === undefined || topic === event[1];

  const removals = nodes.map((node) => {
    const listener: Listener = (event) => {
      if (event !== undefined && counts(event) && events.push({ node, deed: event[0] }) === nth) {
        timeout.stop();
      }
    };
    if (isMonitored(cluster)) {
      return inspector?.onTrigger((trigger) => trigger.node === node && listener(triggerEvents[trigger.kind]));
    }
    return seesProtocol(cluster)
      ? followTrace(cluster, node, listener)
      : void pollStatus(view, node, timeout, electionMs / pollsPerElection, listener);
  });
  await timeout.sleep(timeoutMs);
  timeout.stop();
  for (const remove of removals) {
    remove?.();
  }
  return events[nth - 1] ?? null;
}

const triggerEvents: Readonly<Partial<Record<TriggerKind, NodeEvent>>> = {
  start: ['starts'],
  candidacy: ['starts an election', 'election'],
  elected: ['becomes leader', 'election'],
  snapshot: ['stores a snapshot'],
  'catch-up': ['transfers a part of a snapshot', 'catch-up'],
  install: ['installs a snapshot', 'catch-up'],
  truncation: ['truncates its log', 'catch-up'],
  'config-change': ['changes its members', 'catch-up'],
};

const snapshotPart: NodeEvent = ['receives a part of a snapshot', 'catch-up'];

/** Returns a function that removes the listener. */
function followTrace({ inspector, nodes }: Cluster, node: string, listener: Listener): () => void {
  let previous: NodeEvent | undefined;
  let isHeard = false;
  const onOwnLine = (line: string): void => {
    const event = describeTraceLine(parseLine(line));
    // After a start, a node only states the members that it had before. And after a cut, it gets
    // retries of a snapshot's first part until its own connection has recovered too.
    const isRestated = previous === triggerEvents.start && event === triggerEvents['config-change'];
    listener(isRestated || (event === snapshotPart && !isHeard) ? undefined : event);
    previous = event;
  };
  const onPeerLine = (line: string): void => {
    isHeard ||= parseLine(line)['from'] === node;
  };
  const removals = nodes.map((each) => inspector?.onTraceLine(each, each === node ? onOwnLine : onPeerLine));
  return () => {
    for (const remove of removals) {
      remove?.();
    }
  };
}

/** The line has the format of docs/reference/raft-traces.md. The trace check reports a bad one. */
function parseLine(line: string): Readonly<Record<string, unknown>> {
  return recordOf(tryParseJson(line));
}

function describeTraceLine({ event, kind, role, installed }: Readonly<Record<string, unknown>>): NodeEvent | undefined {
  switch (event) {
    case 'recovered':
      return triggerEvents.start;
    case 'role':
      return role === 'leader' ? triggerEvents.elected : [shortenError(`becomes ${role}`), 'election'];
    case 'snapshot':
      return installed ? triggerEvents.install : triggerEvents.snapshot;
    case 'truncate':
      return triggerEvents.truncation;
    case 'members':
      return triggerEvents['config-change'];
    case 'send':
      return kind === 'append-rejected' ? ['rejects entries'] : undefined;
    case 'receive':
      if (kind === 'install-snapshot') {
        return snapshotPart;
      }
      return electionMessages.includes(kind) ? [`receives ${kind}`, 'election'] : undefined;
    default:
      return undefined;
  }
}

const electionMessages: readonly unknown[] = ['request-vote', 'vote', 'prevote', 'timeout-now'];

async function pollStatus(
  view: ClusterView,
  node: string,
  countdown: Countdown,
  intervalMs: number,
  listener: Listener,
) {
  let before = await view.status(node, 'brief');
  while (!countdown.isOver) {
    const current = await view.status(node, 'brief');
    if (current !== null) {
      listener(before === null ? ['responds again'] : describeChange(before, current));
      before = current;
    }
    await countdown.sleep(intervalMs);
  }
}

const statusEvents: readonly (readonly [keyof ReportedStatus, NodeEvent])[] = [
  ['snapshotIndex', ['reports a new snapshot', 'catch-up']],
  ['isLeader', ['reports a new role', 'election']],
  ['isCandidate', ['reports a new role', 'election']],
  ['term', ['reports a new term', 'election']],
  ['leader', ['reports a change of leader', 'election']],
  ['members', ['reports new members', 'catch-up']],
];

function describeChange(before: ReportedStatus, current: ReportedStatus): NodeEvent | undefined {
  if (triggerDetectors.elected(before, current)) {
    return triggerEvents.elected;
  }
  return statusEvents.find(([field]) => JSON.stringify(before[field]) !== JSON.stringify(current[field]))?.[1];
}
