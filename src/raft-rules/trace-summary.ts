import type { CommitPoint, Milestone, NodeTrace, RoleChange, TraceGap } from '../system/node-trace.ts';
import { parseTraceLine } from './parse-trace.ts';
import { formatTracedMembers, type TraceEvent } from './trace.ts';

/**
 * The shortest gap in a node's trace that the report shows, in nanoseconds. A follower receives
 * several heartbeats in this interval.
 */
const minGapNs = 1e9;
/** The commit index is sampled at this interval at first. It doubles at `maxCommits`. */
const minCommitStepNs = 20e6;
/** The maximum number of role changes kept per node. A chart could not show any more. */
const maxRoleChanges = 100_000;
const maxCommits = 50_000;
const maxGaps = 100_000;
/** A milestone is a snapshot that the node took or installed, or a membership change. */
const maxMilestones = 100_000;
/**
 * A message as the Raft library traces it. Four of five lines are messages, which are only counted,
 * and parsing them would take half of the time of a long run's report.
 */
const messageLine = /^\{"time":(\d+),"node":"[\w.-]+","boot":(\d+),"event":"(send|receive)","id":[^{]+\}$/;

/** Reads a node's trace line by line and keeps only the data needed for the report. */
export class TraceCollector {
  readonly #node: string;
  /** The time span of each boot, which lasts from a start of the node's process to its end. */
  readonly #boots: { boot: number; firstTime: number; lastTime: number }[] = [];
  readonly #roles: RoleChange[] = [];
  readonly #commits: CommitPoint[] = [];
  readonly #gaps: TraceGap[] = [];
  readonly #milestones: Milestone[] = [];
  readonly #messages = { send: 0, receive: 0, drop: 0 };
  /** The latest commit, if it came too soon after the last sample to be kept. */
  #skippedCommit: CommitPoint | null = null;
  #commitStepNs = minCommitStepNs;
  #lines = 0;
  #malformedLines = 0;
  #truncatedAt: number | null = null;

  constructor(node: string) {
    this.#node = node;
  }

  /**
   * Adds a line from the trace file. Unreadable lines are only counted, since a killed node may
   * leave a partial line.
   */
  addLine(line: string): void {
    const message = messageLine.exec(line);
    if (message !== null) {
      this.#lines++;
      this.#trackActivity(Number(message[1]), Number(message[2]));
      this.#messages[message[3] === 'send' ? 'send' : 'receive']++;
      return;
    }

    const event = parseTraceLine(line, this.#node);
    if (event === null || event.event === 'invalid') {
      this.#malformedLines++;
    } else {
      this.add(event);
    }
  }

  add(event: TraceEvent): void {
    this.#lines++;
    const { time, boot } = event;
    this.#trackActivity(time, boot);

    switch (event.event) {
      case 'start':
        // Every Raft node starts as a follower. The trace has no separate line for this initial
        // role.
        this.#push(this.#roles, maxRoleChanges, { time, boot, role: 'follower', term: null });
        return;
      case 'role':
        this.#push(this.#roles, maxRoleChanges, { time, boot, role: event.role, term: event.term });
        return;
      case 'commit':
        this.#makeRoomForCommit();
        this.#addCommit({ time, commitIndex: event.commitIndex });
        return;
      case 'snapshot': {
        const kind = event.installed ? 'installed' : 'snapshot';
        this.#push(this.#milestones, maxMilestones, { time, kind, detail: String(event.index) });
        return;
      }
      case 'members':
        this.#push(this.#milestones, maxMilestones, {
          time,
          kind: 'members',
          detail: formatTracedMembers(event.members),
          isMember: event.members.some(({ id }) => id === this.#node),
        });
        return;
      case 'send':
      case 'receive':
      case 'drop':
        this.#messages[event.event]++;
        return;
      case 'recovered':
      case 'append':
      case 'truncate':
      case 'durable':
      case 'read':
        return;
    }
  }

  /** Records that the rest of the trace is missing. */
  markTruncated(): void {
    this.#truncatedAt ??= this.#boots.at(-1)?.lastTime ?? 0;
  }

  finish(): NodeTrace {
    const commits = this.#skippedCommit === null ? this.#commits : [...this.#commits, this.#skippedCommit];
    return {
      node: this.#node,
      lines: this.#lines,
      malformedLines: this.#malformedLines,
      truncatedAt: this.#truncatedAt,
      boots: this.#boots,
      roles: this.#roles,
      commits,
      gaps: this.#gaps,
      milestones: this.#milestones,
      sent: this.#messages.send,
      received: this.#messages.receive,
      dropped: this.#messages.drop,
    };
  }

  /** Extends the current boot's time span, and records a restart or a long silence as a gap. */
  #trackActivity(time: number, boot: number): void {
    const current = this.#boots.at(-1);
    const restarted = current !== undefined && current.boot !== boot;
    if (current !== undefined && (restarted || time - current.lastTime >= minGapNs)) {
      this.#push(this.#gaps, maxGaps, { from: current.lastTime, to: time, restarted });
    }
    if (current === undefined || restarted) {
      this.#boots.push({ boot, firstTime: time, lastTime: time });
    } else {
      current.lastTime = Math.max(current.lastTime, time);
    }
  }

  /** Appends an item, or marks the trace as truncated if the list is full. */
  #push<Item>(items: Item[], maxItems: number, item: Item): void {
    if (items.length >= maxItems) {
      this.markTruncated();
    } else {
      items.push(item);
    }
  }

  #makeRoomForCommit(): void {
    // A commit adds up to two points. Decreases are all kept, so they can still fill the list.
    while (this.#commits.length + 2 > maxCommits && Number.isSafeInteger(this.#commitStepNs)) {
      const points = this.#commits.splice(0).concat(this.#skippedCommit ?? []);
      this.#skippedCommit = null;
      this.#commitStepNs *= 2;
      for (const point of points) {
        this.#addCommit(point);
      }
    }
  }

  #addCommit(point: CommitPoint): void {
    const last = this.#commits.at(-1);
    const before = this.#skippedCommit;
    if (
      last === undefined ||
      point.time - last.time >= this.#commitStepNs ||
      point.commitIndex < (before ?? last).commitIndex
    ) {
      // Commit index samples are thinned out for the chart. Before adding this one, also add the
      // last point that was skipped. The chart then shows an idle period as a flat line, followed
      // by a jump.
      if (before !== null) {
        this.#push(this.#commits, maxCommits, before);
      }
      this.#push(this.#commits, maxCommits, point);
      this.#skippedCommit = null;
    } else {
      this.#skippedCommit = point;
    }
  }
}
