import type { CommitPoint, Milestone, NodeTrace, RoleChange, Silence } from '../system/node-trace.ts';
import { parseTraceLine } from './parse-trace.ts';
import { formatTracedMembers, type TraceEvent } from './trace.ts';

/** The shortest gap in a node's trace that counts as silence, in nanoseconds. A follower receives several heartbeats in this interval. */
const silenceNs = 1e9;
const commitStepNs = 20e6;
/** The maximum number of role changes kept per node. A chart could not show any more. */
const maxRoleChanges = 50_000;
const maxCommits = 50_000;
const maxSilences = 10_000;
const maxMilestones = 10_000;

/** Reads a node's trace line by line and keeps only the data needed for the report. */
export class TraceCollector {
  readonly #node: string;
  readonly #boots: { boot: number; firstTime: number; lastTime: number }[] = [];
  readonly #roles: RoleChange[] = [];
  readonly #commits: CommitPoint[] = [];
  readonly #silences: Silence[] = [];
  readonly #milestones: Milestone[] = [];
  readonly #messages = { send: 0, receive: 0, drop: 0 };
  #skippedCommit: CommitPoint | null = null;
  #lines = 0;
  #badLines = 0;
  #truncatedAt: number | null = null;

  constructor(node: string) {
    this.#node = node;
  }

  /** Adds a line from the trace file. Unreadable lines are only counted, since a killed node may leave a partial line. */
  addLine(line: string): void {
    const event = parseTraceLine(line);
    if (event === null) this.#badLines++;
    else this.add(event);
  }

  add(event: TraceEvent): void {
    this.#lines++;
    this.#trackActivity(event.time, event.boot);
    switch (event.event) {
      case 'start':
        // Every Raft node starts as a follower. The trace has no separate line for this initial role.
        this.#addRole({ time: event.time, boot: event.boot, role: 'follower', term: null });
        return;
      case 'role':
        this.#addRole({ time: event.time, boot: event.boot, role: event.role, term: event.term });
        return;
      case 'commit':
        this.#addCommit({ time: event.time, commitIndex: event.commitIndex });
        return;
      case 'snapshot':
        this.#addMilestone(event.time, event.installed ? 'installed' : 'snapshot', String(event.index));
        return;
      case 'members':
        this.#addMilestone(event.time, 'members', formatTracedMembers(event.members));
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
        return;
    }
  }

  /** Records that the rest of the trace is missing. */
  markCut(): void {
    this.#truncatedAt ??= this.#boots.at(-1)?.lastTime ?? 0;
  }

  finish(): NodeTrace {
    const node = this.#node;
    const lines = this.#lines;
    const badLines = this.#badLines;
    const cutAt = this.#truncatedAt;
    const boots = this.#boots;
    const roles = this.#roles;
    const silences = this.#silences;
    const milestones = this.#milestones;
    const commits = this.#skippedCommit === null ? this.#commits : [...this.#commits, this.#skippedCommit];
    const { send: sent, receive: received, drop: dropped } = this.#messages;
    return { node, lines, badLines, cutAt, boots, roles, commits, silences, milestones, sent, received, dropped };
  }

  #trackActivity(time: number, boot: number): void {
    const current = this.#boots.at(-1);
    const restarted = current !== undefined && current.boot !== boot;
    if (current !== undefined && (restarted || time - current.lastTime >= silenceNs)) {
      if (this.#silences.length >= maxSilences) this.markCut();
      else this.#silences.push({ from: current.lastTime, to: time, restarted });
    }
    if (current === undefined || restarted) this.#boots.push({ boot, firstTime: time, lastTime: time });
    else current.lastTime = Math.max(current.lastTime, time);
  }

  #addRole(change: RoleChange): void {
    if (this.#roles.length >= maxRoleChanges) this.markCut();
    else this.#roles.push(change);
  }

  #addMilestone(time: number, kind: Milestone['kind'], what: string): void {
    if (this.#milestones.length >= maxMilestones) this.markCut();
    else this.#milestones.push({ time, kind, what });
  }

  #addCommit(point: CommitPoint): void {
    const last = this.#commits.at(-1);
    const before = this.#skippedCommit;
    if (last === undefined || point.time - last.time >= commitStepNs || point.commitIndex < last.commitIndex) {
      // Commit points are thinned out for the chart. Before adding this one, also add the last point that was skipped. The chart then shows an idle
      // period as a flat line, followed by a jump.
      if (before !== null) this.#pushCommit(before);
      this.#pushCommit(point);
      this.#skippedCommit = null;
    } else {
      this.#skippedCommit = point;
    }
  }

  #pushCommit(point: CommitPoint): void {
    if (this.#commits.length >= maxCommits) this.markCut();
    else this.#commits.push(point);
  }
}
