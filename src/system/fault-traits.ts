/**
 * What the faults of a nemesis will do, given its options. Rules that apply before a run starts ask
 * this, never a name or an option. Each kind in nemesis/faults/ declares its own traits. The type
 * is here because the built-in node and the dependencies have such rules too.
 *
 * @internal
 */
export interface FaultTraits {
  readonly name: string;
  /** The nodes that the user has limited it to. */
  readonly nodes?: readonly string[] | undefined;
  /** Whether it injects a single fault at a given time. */
  readonly isOnce?: boolean;

  /** How it makes nodes unavailable. After a `cut` or a `suspension`, requests get no answer. */
  readonly stopsBy?: 'cut' | 'suspension' | 'shutdown' | 'crash';
  /** Whether it suspends one thread only, so that the node may go on leading. */
  readonly holdsThread?: boolean;
  /** Whether it may suspend a process on the way to another effect. */
  readonly mayPause?: boolean;
  /** Whether it crashes nodes just before a chosen disk call. */
  readonly hasCrashPoints?: boolean;
  /** Whether a run has tested it only if a fault has interrupted an operator's action. */
  readonly demandsStrikes?: boolean;
  /** Whether it cuts clients off from nodes. */
  readonly cutsClients?: boolean;
  readonly changesMembers?: boolean;
  readonly changesImage?: boolean;
  /** Whether it leaves the nodes on different versions, which the other faults should meet. */
  readonly mixesVersions?: boolean;
  /** Whether its second fault undoes the first, so that a run has tested it only after both. */
  readonly needsSecondFault?: boolean;
  readonly skewsClocks?: boolean;
  /** Whether it makes disks slow, full or faulty, or changes what is on them. */
  readonly impairsDisks?: boolean;
  /** Whether that damage outlasts the fault. */
  readonly damagesFiles?: boolean;
  readonly erasesData?: boolean;

  /** Scenarios leave it out of smaller clusters. */
  readonly minNodes?: number;
  /** Whether it needs control of a node's container, which the harness lacks on Kubernetes. */
  readonly needsOwnContainer?: boolean;
  /** Whether it deletes pods, and so needs Kubernetes. */
  readonly deletesPods?: boolean;
  /** The option, such as `call=tear`, that only a simulation can honour. */
  readonly simulatedOption?: string | undefined;
}
