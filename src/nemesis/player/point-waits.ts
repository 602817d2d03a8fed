// The waits of a sweep. Both play the episode's *work*, the steps that make nodes do something
// rare. A survey records the points that the nodes pass. The other wait stops a node at one.

import type { Point, SeenPoint, StepWait } from '../../history/episode.ts';
import { waitForAnyBreakpoint } from '../breakpoint-wait.ts';
import { describeEvent, pointsIn, verbOf } from '../sweep/points.ts';
import { awaitCatchUp } from './settle.ts';
import type { Stage } from './stage.ts';

/** Work may go on in the background after its response, or after a node has caught up. */
const followUpMs = 700;
/** An agent keeps only a few thousand events. */
const takeIntervalMs = 250;

/** Plays the work's steps in order, and leaves out those that follow once `isAbandoned` holds. */
export type PlayWork = (isAbandoned: () => boolean) => Promise<void>;

export async function survey(stage: Stage, playWork: PlayWork): Promise<readonly SeenPoint[]> {
  const { deps, countdown, roles } = stage;
  const { breakpoints } = deps.cluster;
  if (breakpoints === null) {
    return [];
  }
  const recordings = await Promise.all(
    roles.nodes.map(async (node) => {
      const on = node === roles.focus ? 'focus' : 'others';
      return { on, watch: await breakpoints.record(node, peersOf(stage, on)), events: [] as string[] };
    }),
  );

  const timer = countdown.fork();
  const work = completeWork(stage, playWork, () => false).finally(() => timer.stop());
  // The error is thrown below, after the watches have ended.
  work.catch(() => undefined);
  do {
    await timer.sleep(takeIntervalMs);
    await Promise.all(recordings.map(async ({ watch, events }) => events.push(...(await watch.take()))));
  } while (!timer.isOver);
  await Promise.all(recordings.map(({ watch }) => watch.end()));
  await work;

  const eventsOn = (side: Point['on']) => recordings.filter(({ on }) => on === side).map(({ events }) => events);
  return [...pointsIn('focus', eventsOn('focus')), ...pointsIn('others', eventsOn('others'))];
}

export interface PointOutcome {
  /** Such as `just before n2 syncs /data/db`. Null if no node has reached the point. */
  readonly moment: string | null;
  /** Resolves when the step of the work that was in progress has ended. */
  readonly work: Promise<void>;
}

/** Calls `strike` while a node waits at the point. The cluster must have breakpoints. */
export async function awaitPoint(
  stage: Stage,
  { on, when, event, nth, movesFocus }: Extract<StepWait, { for: 'point' }>,
  playWork: PlayWork,
  strike: () => Promise<unknown>,
): Promise<PointOutcome> {
  const { deps, countdown, watch, faults, roles, load } = stage;
  const nodes = roles.nodes.filter((node) => (node === roles.focus) === (on === 'focus'));
  let isReached = false;
  let isDone = false;
  let work = Promise.resolve();
  const trigger = () => {
    work = completeWork(stage, playWork, () => isReached).finally(() => {
      isDone = true;
    });
    return work;
  };

  const onReached = (node: string, seen: string): Promise<unknown> => {
    isReached = true;
    load.interrupt();
    roles.struck = node;
    roles.peer =
      receiverOf(stage, seen) ??
      [roles.focus, roles.leader, ...roles.present].find((each) => each && each !== node) ??
      undefined;
    roles.focus = movesFocus ? node : roles.focus;
    // A container may get here before its start has been confirmed, and would be spared as dead.
    const isStarted = () => !faults.stoppedNodes.includes(node);
    return isStarted() ? strike() : watch.until(isStarted, watch.electionMs, 'fast').then(strike);
  };

  const wait = { when, event, nth, except: event === '*' ? ['log *'] : [], trigger, onReached };
  const peers = verbOf(event) === 'send' ? peersOf(stage, on) : [];
  const reached = await waitForAnyBreakpoint(deps.cluster, nodes, { ...wait, peers }, () => isDone || countdown.isOver);
  if (reached === null) {
    return { moment: null, work };
  }
  const receiver = receiverOf(stage, reached.event);
  const deed = describeEvent(receiver === undefined ? reached.event : reached.event.replace(/\S+$/, receiver));
  return { moment: `just ${when} ${reached.node} ${deed}${nth > 1 ? ` (occurrence ${nth})` : ''}`, work };
}

/** Plays the work, and waits until its requests are answered and all nodes have caught up. */
async function completeWork(stage: Stage, playWork: PlayWork, isAbandoned: () => boolean): Promise<void> {
  const { deps, countdown, watch, faults } = stage;
  await playWork(isAbandoned);
  await watch.until(() => isAbandoned() || !(faults.isBusy || faults.isHealing), watch.reactionTimeoutMs, 'fast');
  if (!isAbandoned()) {
    await awaitCatchUp(stage, isAbandoned);
    await countdown.sleep(isAbandoned() ? 0 : followUpMs * deps.cluster.timeScale);
  }
}

/** The addresses to which a message is a point: those of the other side. */
function peersOf({ deps, roles }: Stage, on: Point['on']): readonly string[] {
  const isPeer = (node: string) => roles.nodes.includes(node) && (node === roles.focus) === (on === 'others');
  return deps.cluster.plan.nodes.filter(({ name }) => isPeer(name)).map(({ host }) => host);
}

function receiverOf({ deps }: Stage, event: string): string | undefined {
  return deps.cluster.plan.nodes.find(({ host }) => verbOf(event) === 'send' && event.endsWith(` ${host}`))?.name;
}
