// An *episode* is a list of steps, after which all faults are healed and the cluster must settle.
// Every fault of a run belongs to one. nemesis/sources/ makes episodes, and nemesis/player/ plays
// them. This file only defines them as data, which the history records.
//
// An episode holds all that its steps depend on. So it keeps its meaning if it is played in another
// run, or without some of its steps.

import * as v from 'valibot';
import { hardCase, type ValueOf } from './event-values.ts';

/** The steps that inject a fault or send an operator's request. See player/fault-steps.ts. */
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
  'fail-disk',
  'reset-connections',
  'refuse',
  'deploy',
  'toggle-member',
  'toggle-voter',
  'restore-members',
  'transfer',
  'action',
  'hold-thread',
  'refuse-space',
  'fail-call',
] as const;
export type FaultStepKind = (typeof faultSteps)[number];

/**
 * The steps that every system can take:
 *
 * - `write`: clients send some writes.
 * - `flood`: they send many, or as many as an absent leader takes before it can notice a cut.
 * - `ballast`: the system's `ballast` writes `amount` bytes.
 * - `match-log`: they write until the leader's log is about as long as that of the focus.
 * - `fill-log`: they write until the leader has taken a snapshot by itself.
 * - `silence`: they send nothing, until a later step needs writes.
 * - `read`: likewise, but they go on reading, and ask the leader at once.
 * - `return`: the focus returns. With any other target, the nodes that have been away longest do.
 * - `settle`: everything heals, and the cluster must settle without writes. An episode always ends
 *   like this, so the step only serves to wait first, or to go on afterwards.
 */
const plainSteps = [
  'write',
  'flood',
  'ballast',
  'match-log',
  'fill-log',
  'silence',
  'read',
  'return',
  'settle',
] as const;

const fraction = v.pipe(v.number(), v.minValue(0), v.ltValue(1));
const durationMs = v.pipe(v.number(), v.minValue(0), v.finite());
const count = v.pipe(v.number(), v.safeInteger(), v.minValue(0));
const nth = v.pipe(v.number(), v.safeInteger(), v.minValue(1));

const eventTopics = ['election', 'catch-up'] as const;
export type EventTopic = (typeof eventTopics)[number];

/**
 * The events in a node at which a fault can strike:
 *
 * - `start`: its process starts.
 * - `candidacy`, `elected`: it starts an election, or wins one.
 * - `append`, `truncation`: it adds entries to its log, or drops some at the end.
 * - `snapshot`: it takes a snapshot.
 * - `catch-up`, `install`: it sends or receives a part of a snapshot, or replaces its log with one.
 * - `config-change`: it begins a change of members.
 * - `sync`: it begins to sync a file or a directory.
 */
export const triggerKinds = [
  'candidacy',
  'snapshot',
  'catch-up',
  'start',
  'config-change',
  'elected',
  'append',
  'truncation',
  'install',
  'sync',
] as const;
export type TriggerKind = (typeof triggerKinds)[number];

/** A step of a node's program, which nemesis/sweep/points.ts names. */
const pointFields = {
  /** Which node takes it: the episode's focus, or any other member of its group. */
  on: v.picklist(['focus', 'others']),
  when: v.picklist(['before', 'after']),
  /** A pattern for an event of cluster/breakpoints.ts, such as `rename /data/*.snap`. */
  event: v.pipe(v.string(), v.nonEmpty()),
};
export const pointSchema = v.object(pointFields);
export type Point = ValueOf<typeof pointSchema>;

/** `count` says how often one node has reached the point during one piece of work. */
export const seenPoint = v.object({ ...pointFields, count: nth });
export type SeenPoint = ValueOf<typeof seenPoint>;

/** The causes that a run can bring about, and the strikes that it may use. */
export const repertoireSchema = v.object({ causes: v.array(v.string()), strikes: v.array(v.string()) });

const stepWait = v.variant('for', [
  /** The run reaches its time limit. */
  v.object({ for: v.literal('end') }),
  /** Some writes are acknowledged, over at least `minMs`; or one at each node. */
  v.object({
    for: v.literal('writes'),
    minMs: v.exactOptional(durationMs),
    atEachNode: v.exactOptional(v.literal(true)),
  }),
  /**
   * The cluster reacts to the latest fault, as by an election, and takes writes again. With
   * `minMs`, this lasts at least so long, and until clients are served or the system's `failoverMs`
   * is over.
   */
  v.object({ for: v.literal('reaction'), minMs: v.exactOptional(durationMs) }),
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
   * A node becomes leader, and then some time passes. That node is the focus from then on. If the
   * cluster shows its protocol's steps, the wait ends before the node has committed anything.
   */
  v.object({ for: v.literal('election'), delayMs: durationMs }),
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
  /** The steps with `isWork` are played, until the cluster is done with what they have caused. */
  v.object({ for: v.literal('survey') }),
  /**
   * The same, but only until a node reaches the point for the nth time. If none does, the episode
   * skips its remaining steps. With `movesFocus`, that node is the focus from then on.
   */
  v.object({ for: v.literal('point'), ...pointFields, nth, movesFocus: v.exactOptional(v.literal(true)) }),
]);
export type StepWait = ValueOf<typeof stepWait>;

/** What precedes a step. If that does not come in time, the step is taken anyway. */
const wait = v.exactOptional(stepWait);

/** A step about the nodes that have a role, such as the leader or the episode's focus. */
const roleStep = v.object({
  wait,
  kind: v.picklist([...faultSteps, ...plainSteps]),
  /**
   * `other` is a node that is neither the focus nor the leader. `followers` is the largest minority
   * of such nodes, and `leader-side` is one that includes the leader. `all` omits absent nodes.
   * `one` is any present node, and `absent` is an absent one other than the focus.
   * `struck` has reached the episode's point, and `peer` is the node that it was working with.
   */
  target: v.picklist([
    ...(['focus', 'leader', 'other', 'followers', 'leader-side', 'one', 'absent', 'all', 'workers'] as const),
    ...(['struck', 'peer'] as const),
  ]),
  /** Chooses among equal nodes, and among the system's actions. */
  choice: fraction,
  /** Scales a delay, or a number of writes. */
  size: fraction,
  /** The number of writes of a `flood`, in place of `size`, or the bytes of `ballast`. */
  amount: v.exactOptional(count),
  /** The fault is healed after this time. By default, it lasts until a `return` or `settle`. */
  forMs: v.exactOptional(durationMs),
  /** The step is played during the episode's wait for a `survey` or a `point`, and not before. */
  isWork: v.exactOptional(v.literal(true)),
});
export type RoleStep = ValueOf<typeof roleStep>;

const ownFault = {
  wait,
  /** With this time since the episode began, the step holds up no later one. Such times ascend. */
  atMs: v.exactOptional(durationMs),
  /** The fault is healed this long after it is in place. By default, it lasts until a `settle`. */
  forMs: v.exactOptional(durationMs),
};

/** A fault that one of the run's nemeses chooses. Skipped while its previous one is active. */
const nemesisStep = v.object({
  ...ownFault,
  kind: v.literal('nemesis'),
  /** An index into the run's nemeses. */
  nemesis: count,
  /** The step waits for this event in any node, and is skipped if that does not come. */
  trigger: v.exactOptional(
    v.object({ kind: v.picklist(triggerKinds), nth, timeoutMs: durationMs, delayMs: durationMs }),
  ),
  /** The node that the nemesis should hit. If none has that role, `choice` selects one. */
  aim: v.exactOptional(v.object({ at: v.picklist(['trigger', 'leader', 'any']), choice: fraction })),
  /**
   * Whether the fault should leave a quorum, together with those that are active. If that is
   * `preferred`, the nemesis chooses again. If it is `required`, the step is skipped.
   */
  quorum: v.exactOptional(v.picklist(['preferred', 'required'])),
  /** The nemesis may have other active faults, on other nodes. */
  mayOverlap: v.exactOptional(v.literal(true)),
});
export type NemesisStep = ValueOf<typeof nemesisStep>;

/** A fault whose nodes are known, as in a hard case or a shrunk run. */
const faultStep = v.object({
  ...ownFault,
  kind: v.literal('fault'),
  nemesis: v.string(),
  target: v.looseObject({}),
  /** The group that it is aimed at. By default, that of its episode. */
  group: v.exactOptional(v.string()),
});
export type FaultStep = ValueOf<typeof faultStep>;

/** One of nemesis/hard-cases/, which decides on its faults as it goes. */
const hardCaseStep = v.object({
  wait,
  kind: v.literal('hard-case'),
  name: v.string(),
  /** The kind of fault with which the case disables nodes. */
  nemesis: v.picklist(['partition', 'pause', 'kill']),
  /** Selects the node that is taken for the leader, if the system does not show which one leads. */
  guess: count,
  seed: v.pipe(count, v.maxValue(0xffffffff)),
});
export type HardCaseStep = ValueOf<typeof hardCaseStep>;

const step = v.variant('kind', [roleStep, nemesisStep, faultStep, hardCaseStep]);
export type EpisodeStep = ValueOf<typeof step>;

export const episodeSchema = v.object({
  /**
   * The group that roles such as `leader` refer to. It is empty for all serving nodes together.
   * That is the default, but each nemesis then takes its groups in turn.
   */
  group: v.exactOptional(v.string()),
  /** The node that a random episode is about. An `instance` is a node of a service. */
  focus: v.exactOptional(
    v.object({ role: v.picklist(['leader', 'follower', 'dependency', 'instance']), choice: fraction }),
  ),
  /** The longest election timeout, as stated or estimated. Waits time out in multiples of it. */
  electionMs: v.pipe(durationMs, v.minValue(1)),
  /** Clients are silent while the cluster settles, because a write may cure a stuck node. */
  settlesSilently: v.exactOptional(v.literal(true)),
  /** Its place in a sweep (nemesis/sweep/README.md). Without `strike`, it is a survey. */
  sweep: v.exactOptional(
    v.object({
      cause: v.string(),
      strike: v.exactOptional(v.string()),
      round: nth,
      /** Only a run's first episode has this. */
      repertoire: v.exactOptional(repertoireSchema),
      /** Set there if the run goes on from what earlier ones have learned. */
      isContinued: v.exactOptional(v.literal(true)),
    }),
  ),
  steps: v.array(step),
});
export type Episode = ValueOf<typeof episodeSchema>;

/** The value with which the event `episode` begins. A replay needs nothing else. */
export const begunEpisode = v.object({ number: v.number(), episode: episodeSchema });

/** The value with which it ends. */
export const playedEpisode = v.object({
  /** Counts from 1. */
  number: v.number(),
  /** The episode's `group`. */
  group: v.optional(v.string()),
  /** The name of the node that was the focus at the end. */
  focus: v.optional(v.string()),
  /** The steps that were taken. A step is skipped if it is impossible, as a second kill is. */
  taken: v.array(
    v.object({
      /** The position in `episode.steps`. All faults of a hard case have the same. */
      index: v.number(),
      /** The time since the episode began. */
      elapsedNs: v.number(),
      /** Such as `kill n2, before it does "rename /data/snapshot"`. */
      sentence: v.string(),
    }),
  ),
  /** How long the cluster took to replace a lost leader, each time that this was measured. */
  failoversMs: v.array(v.number()),
  hardCase: v.optional(hardCase),
  /** The points that its wait for a `survey` has seen. */
  points: v.optional(v.array(seenPoint)),
  /** Whether a node was struck at its `point`. Absent if the cluster has no breakpoints. */
  isReached: v.optional(v.boolean()),
  /** Set if the run ran out of time, or was stopped, before the episode had ended. */
  isCutShort: v.optional(v.literal(true)),
});
export type PlayedEpisode = ValueOf<typeof playedEpisode>;

export function isRoleStep(step: EpisodeStep): step is RoleStep {
  return 'size' in step;
}
