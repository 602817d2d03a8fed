// Notices the unusual steps of one node, from the best source that the cluster has: the triggers of
// a monitored simulation, the trace of a simulated node, or else changes of the node's status.
// Replicating entries is not unusual, because a node does that all the time.

import { recordOf, tryParseJson } from '../../base/value-checks.ts';
import type { Cluster } from '../../cluster/cluster.ts';
import { isMonitored } from '../../cluster/inspector.ts';
import type { ReportedStatus } from '../../cluster/view.ts';
import type { EventTopic, TriggerKind } from '../../history/episode.ts';
import { quote } from '../nemesis.ts';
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

interface AwaitedEvent {
  readonly node: string;
  readonly topic?: EventTopic;
  readonly nth: number;
  readonly timeoutMs: number;
  readonly electionMs: number;
}

/** Resolves to the node's nth event from now, or to null after `timeoutMs`. */
export async function awaitEvent(
  cluster: Cluster,
  countdown: Countdown,
  { node, topic, nth, timeoutMs, electionMs }: AwaitedEvent,
): Promise<string | null> {
  const { inspector, view } = cluster;
  const timeout = countdown.fork();
  const events: string[] = [];
  const listener: Listener = (event) => {
    if (event !== undefined && (topic === undefined || topic === event[1]) && events.push(event[0]) === nth) {
      timeout.stop();
    }
  };

  let unsubscribe: (() => void) | undefined;
  if (isMonitored(cluster)) {
    unsubscribe = inspector?.onTrigger((trigger) => trigger.node === node && listener(triggerEvents[trigger.kind]));
  } else if (seesProtocol(cluster)) {
    unsubscribe = followTrace(cluster, node, listener);
  } else if (view.hasStatus) {
    void pollStatus(cluster, node, timeout, electionMs / pollsPerElection, listener);
  } else {
    return null;
  }
  await timeout.sleep(timeoutMs);
  timeout.stop();
  unsubscribe?.();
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
      return [quote(`becomes ${role}`), 'election'];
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
  { view }: Cluster,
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
  return statusEvents.find(([field]) => JSON.stringify(before[field]) !== JSON.stringify(current[field]))?.[1];
}
