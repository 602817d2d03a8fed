// An *episode* is a short story about one node, its *focus*: the node leaves, the world changes, it
// returns, and more faults strike while it catches up. Then everything heals, and the cluster must
// settle. nemesis/episodes/ draws and plays episodes. This file only defines them as data.
//
// An episode names roles and events instead of nodes and times. So it keeps its meaning if it is
// played in another run, or without some of its steps.

import * as v from 'valibot';
import type { ValueOf } from './event-values.ts';

/** The steps that inject a fault or send an operator's request. See nemesis/episodes/steps.ts. */
export const faultSteps = [
  'isolate',
  'cut-inbound',
  'cut-outbound',
  'cut-from-leader',
  'kill',
  'terminate',
  'cut-power',
  'pause',
  'replace',
  'slow-links',
  'limit-bandwidth',
  'slow-disk',
  'reset-connections',
  'refuse',
  'deploy',
  'toggle-member',
  'toggle-voter',
  'restore-members',
  'transfer',
  'action',
] as const;
export type FaultStepKind = (typeof faultSteps)[number];

/**
 * The steps that every system can take:
 *
 * - `write`: clients send some writes.
 * - `flood`: they send many, or as many as an absent leader takes before it can notice a cut.
 * - `match-log`: they write until the leader's log is about as long as that of the focus.
 * - `fill-log`: they write until the leader has taken a snapshot by itself.
 * - `silence`: they send nothing, until a later step needs writes.
 * - `read`: likewise, but they go on reading.
 * - `return`: the focus returns. With any other target, the nodes that have been away longest do.
 * - `settle`: everything heals, and the cluster must settle without writes. An episode always ends
 *   like this, so the step only serves to wait first, or to go on afterwards.
 */
const plainSteps = ['write', 'flood', 'match-log', 'fill-log', 'silence', 'read', 'return', 'settle'] as const;

const fraction = v.pipe(v.number(), v.minValue(0), v.ltValue(1));
const durationMs = v.pipe(v.number(), v.minValue(0), v.maxValue(3_600_000));
const nth = v.pipe(v.number(), v.safeInteger(), v.minValue(1));

const eventTopics = ['election', 'catch-up'] as const;
export type EventTopic = (typeof eventTopics)[number];

const stepWait = v.variant('for', [
  v.object({ for: v.literal('time'), delayMs: durationMs }),
  /** A leader commits, or cannot be expected to. */
  v.object({ for: v.literal('progress') }),
  /** The operator's requests get their responses. */
  v.object({ for: v.literal('response') }),
  /** The leader sends the focus this much in large packets. Only a slowed link counts them. */
  v.object({ for: v.literal('data'), bytes: nth }),
  /**
   * The focus takes its nth unusual step, such as a change of role, and then some time passes. With
   * `topic`, only such steps count.
   */
  v.object({ for: v.literal('event'), topic: v.exactOptional(v.picklist(eventTopics)), nth, delayMs: durationMs }),
  /**
   * The focus reaches its nth file operation or line of output. With `isUnusual`, those that every
   * client's write causes do not count.
   */
  v.object({ for: v.literal('io'), nth, when: v.picklist(['before', 'after']), isUnusual: v.boolean() }),
  /**
   * The previous step brings the focus to an unusual sync or rename, of a kind at which this
   * episode has not yet stopped it. So repeated crashes advance through its work, one file at a
   * time.
   */
  v.object({ for: v.literal('sync') }),
]);
export type StepWait = ValueOf<typeof stepWait>;

const step = v.object({
  /** What precedes the step. If that does not come in time, the step is taken anyway. */
  wait: v.exactOptional(stepWait),
  kind: v.picklist([...faultSteps, ...plainSteps]),
  /**
   * `other` is a node that is neither the focus nor the leader. `followers` is the largest minority
   * of such nodes, and `leader-side` is one that includes the leader. `all` omits absent nodes.
   * `one` is any present node, and `absent` is an absent one other than the focus.
   */
  target: v.picklist(['focus', 'leader', 'other', 'followers', 'leader-side', 'one', 'absent', 'all', 'workers']),
  /** Chooses among equal nodes, and among the system's actions. */
  choice: fraction,
  /** Scales a delay, or a number of writes. */
  size: fraction,
  /** The fault is healed after this time. By default, it lasts until a `return` or `settle`. */
  forMs: v.exactOptional(durationMs),
});
export type Step = ValueOf<typeof step>;

export const episodeSchema = v.object({
  /** An `instance` is a node of a service. */
  focus: v.picklist(['leader', 'follower', 'dependency', 'instance']),
  /** Chooses among the nodes that could be the focus. */
  choice: fraction,
  /**
   * The longest election timeout, as stated or estimated. The waits time out in multiples of it.
   */
  electionMs: v.pipe(durationMs, v.minValue(1)),
  steps: v.array(step),
});
export type Episode = ValueOf<typeof episodeSchema>;

/** The value of the event `episode`. */
export const playedEpisode = v.object({
  /** Counts from 1. */
  number: v.number(),
  episode: episodeSchema,
  /** The name of the node that was the focus. */
  focus: v.string(),
  /** The steps that were taken. A step is skipped if it is impossible, as a second kill is. */
  taken: v.array(
    v.object({
      /** The position in `episode.steps`. */
      index: v.number(),
      /** The time since the episode began. */
      elapsedNs: v.number(),
      /** Such as `kill n2, before it does "rename /data/snapshot"`. */
      sentence: v.string(),
    }),
  ),
  /** Set if the run ran out of time, or was stopped, before the episode had ended. */
  isCutShort: v.optional(v.literal(true)),
});
export type PlayedEpisode = ValueOf<typeof playedEpisode>;
