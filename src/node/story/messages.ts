import { formatDuration } from '../../base/figures.ts';
import type { StoryStep } from '../../system/story.ts';
import type { MessageTrace } from '../trace.ts';
import type { NodeView } from './cluster-view.ts';
import type { Scene } from './scene.ts';
import { entriesInWords } from './words.ts';

type Told = Pick<StoryStep, 'words' | 'weight' | 'isWrong' | 'alike' | 'election'>;

interface UnderWay {
  readonly sentNs: number;
  readonly message: MessageTrace;
  told: Told;
}

/** The delay after which a message counts as slow, in nanoseconds. A slow message that has not arrived by the end of the story counts as lost. */
const slowAfterNs = 200e6;

/** Follows each message from its sender to its receiver. */
export class Messages {
  readonly #scene: Scene;
  readonly #underWay = new Map<string, UnderWay>();
  /**
   * The acknowledgements sent at the story's current timestamp. Checking them is deferred, because another trace line with the same timestamp may
   * report that the entries are on disk.
   */
  #promises: UnderWay[] = [];
  /** Messages that appear to arrive before they were sent because of clock skew between machines. */
  readonly #early = new Set<string>();

  constructor(scene: Scene) {
    this.#scene = scene;
  }

  take(timeNs: number, node: NodeView, message: MessageTrace): StoryStep[] {
    const { event, id } = message;
    const sent = this.#underWay.get(id);
    if (event === 'receive') {
      if (sent === undefined) this.#early.add(id);
      this.#underWay.delete(id);
      return sent === undefined ? [] : [arrived(timeNs, sent.sentNs, message, sent.told)];
    }
    const told = tellMessage(this.#scene, node, message);
    if (event === 'drop') return [missed(timeNs, message, told)];
    if (this.#early.delete(id)) return [arrived(timeNs, timeNs, message, told)];
    const underWay = { sentNs: timeNs, message, told };
    this.#underWay.set(id, underWay);
    const isPromise = message.kind === 'append-accepted' && told.isWrong !== true;
    if (isPromise && this.#scene.view.isExact) this.#promises.push(underWay);
    return [];
  }

  /** Checks the acknowledgements sent before `timeNs`. By now, all trace lines that share their timestamp have been seen. */
  passTo(timeNs: number): void {
    const [promise] = this.#promises;
    if (promise === undefined || promise.sentNs >= timeNs) return;
    for (const sent of this.#promises.splice(0)) {
      const { from, term, index } = sent.message;
      const sender = this.#scene.view.node(from);
      if (sender === undefined || sender.term !== term || sender.durable >= (index ?? 0)) continue;
      sent.told = falsely(this.#scene, sent.message, sent.told, `its disk has them only up to ${sender.durable}`);
    }
  }

  /** The messages that were sent but have not arrived by `nowNs`. */
  lost(nowNs: number): StoryStep[] {
    const old = [...this.#underWay.values()].filter(({ sentNs }) => nowNs - sentNs >= slowAfterNs);
    return old.map(({ sentNs, message, told }) => missed(sentNs, message, told));
  }
}

function arrived(timeNs: number, sentNs: number, { from, to }: MessageTrace, told: Told): StoryStep {
  const late = timeNs - sentNs;
  const words = late > slowAfterNs ? `${told.words}: it was under way for ${formatDuration(late)}` : told.words;
  return { ...told, timeNs, sentNs, kind: 'message', nodes: [to], from, words };
}

/**
 * Describes a message that never arrives. A lost vote or prevote request gets a higher priority in the story than a delivered one, because its loss
 * may prevent an election.
 */
function missed(timeNs: number, { kind, from, to }: MessageTrace, told: Told): StoryStep {
  const weight = kind.startsWith('request-') ? 3 : told.weight;
  const alike = `${told.alike ?? `${kind} ${from} ${to}`} lost`;
  const words = `${told.words}: it does not arrive`;
  return { ...told, timeNs, kind: 'lost', nodes: [to], from, words, weight, alike };
}

/** Describes a message at the time it is sent. */
function tellMessage(scene: Scene, sender: NodeView, message: MessageTrace): Told {
  const { kind, from, to, term, index } = message;
  switch (kind) {
    case 'request-prevote':
      return {
        words: `${from} asks ${to} whether it would vote for it in term ${term}`,
        weight: 5,
        election: 'considered',
      };
    case 'prevote':
      return tellPrevote(message);
    case 'request-vote':
      return { words: `${from} asks ${to} for its vote in term ${term}`, weight: 4, alike: `ask ${from} ${to}` };
    case 'vote':
      return tellVote(sender, message);
    case 'timeout-now':
      return { words: `${from} asks ${to} to take over the leadership`, weight: 2 };
    case 'append-entries':
      return tellEntries(scene, message);
    case 'append-accepted':
      return tellAcceptance(scene, sender, message);
    case 'append-rejected':
      return tellRefusal(scene, sender, message);
    case 'install-snapshot':
      return {
        words: `${from} sends ${to} a snapshot up to entry ${index}`,
        weight: 3,
        alike: `snapshot ${from} ${to}`,
      };
    case 'snapshot-taken':
      return { words: `${from} tells ${to} how much it has of the snapshot up to entry ${index}`, weight: 6 };
    case 'commit':
      return { words: `${from} tells ${to} that all up to entry ${index} is committed`, weight: 6 };
    case 'forward':
      return { words: `${from} hands requests of its clients on to ${to}`, weight: 6 };
    case 'forward-answers':
      return { words: `${from} tells ${to} what came of requests`, weight: 6 };
    case 'forward-read':
      return { words: `${from} asks ${to} what a read must see`, weight: 6 };
    case 'read-index':
      return {
        words: `${from} tells ${to} ${index === null ? 'that it cannot serve the read' : `that the read must see all up to entry ${index}`}`,
        weight: 6,
      };
    default:
      return { words: `${from} sends ${to} a message: ${kind}`, weight: 6 };
  }
}

/** Describes a prevote response. It is marked as part of an attempted election, and is worth showing only if no actual election follows. */
function tellPrevote({ from, to, term, granted }: MessageTrace): Told {
  const words = granted === true ? `${from} would vote for ${to} in term ${term}` : `${from} would not vote for ${to}`;
  return { words, weight: 3, alike: `prevote ${from} ${to} ${granted}`, election: 'considered' };
}

function tellVote({ votes }: NodeView, { from, to, term, granted }: MessageTrace): Told {
  if (granted !== true) {
    return { words: `${from} does not vote for ${to} in term ${term}`, weight: 3, alike: `refusal ${from} ${to}` };
  }
  const other = votes.get(term);
  if (other === undefined || other === to) return { words: `${from} votes for ${to} in term ${term}`, weight: 2 };
  const before = other === from ? 'itself' : other;
  const words = `${from} votes for ${to} in term ${term}, although it has voted for ${before} in that term`;
  return { words, weight: 1, isWrong: true };
}

function tellEntries({ cited }: Scene, { from, to, index, entries = 0 }: MessageTrace): Told {
  const last = index ?? 0;
  if (entries === 0) return { words: `${from} sends ${to} a heartbeat`, weight: 6, alike: `heartbeat ${from} ${to}` };
  const isCited = cited.central.some((entry) => entry.index <= last && entry.index > last - entries);
  return { words: `${from} sends ${to} ${entriesInWords(last - entries + 1, last)}`, weight: isCited ? 2 : 5 };
}

/** Describes why a follower rejects entries: either they come from a stale leader, or the follower lacks the entry that precedes them. */
function tellRefusal({ view }: Scene, { last, log }: NodeView, { from, to, term, index }: MessageTrace): Told {
  const leader = view.node(to);
  const at = index ?? 0;
  const [own, other] = [log.get(at)?.term, leader?.log.get(at)?.term];
  let why = `does not have entry ${at}`;
  if (at === 0 || (leader !== undefined && (leader.term < term || leader.role !== 'leader')))
    why = `is in term ${term} already`;
  else if (at > last) why += `, for its log ends at ${last}`;
  else if (own !== undefined && other !== undefined && own !== other)
    why = `has entry ${at} of term ${own}, and not that of term ${other}`;
  return { words: `${from} refuses entries of ${to}: it ${why}`, weight: 3, alike: `refusal ${from} ${to}` };
}

/**
 * Describes a follower's acknowledgement of entries. Most acknowledgements get a low priority in the story. Two kinds get a high one: a response to a
 * snapshot, and a follower's first acknowledgement of an uncommitted entry that the anomaly cites.
 */
function tellAcceptance(scene: Scene, sender: NodeView, message: MessageTrace): Told {
  const { log, offered } = sender;
  const { from, to, index, term } = message;
  const upTo = index ?? 0;
  if (upTo === 0) return { words: `${from} answers ${to}, and acknowledges no entry`, weight: 6 };
  const isNews = scene.cited.central.some(
    (entry) =>
      entry.index <= upTo &&
      log.get(entry.index)?.term === entry.term &&
      !scene.committedNs.has(entry.index) &&
      scene.isNews(`accepted ${from} ${entry.index} ${entry.term} ${term}`),
  );
  const words = `${from} tells ${to} that it has all entries up to ${upTo} on disk`;
  const told: Told =
    offered?.from === to && upTo <= offered.index
      ? {
          words: `${words}, in answer to the snapshot up to ${offered.index}`,
          weight: 2,
          alike: `answer ${from} ${to} ${upTo === offered.index}`,
        }
      : { words, weight: isNews ? 2 : 6 };
  const why = whyFalse(scene, sender, message);
  return why === null ? told : falsely(scene, message, told, why);
}

/**
 * Checks whether a follower really has the entries that it acknowledges. Returns the discrepancy, such as `its log ends at 7`, or null if none is
 * found.
 *
 * An acknowledgement from an earlier term is not checked. The log may have changed while that message was waiting for a disk write.
 */
function whyFalse({ view }: Scene, sender: NodeView, { to, index, term }: MessageTrace): string | null {
  const upTo = index ?? 0;
  if (sender.term !== term) return null;
  if (upTo > sender.last) return `its log ends at ${sender.last}`;
  const leader = view.node(to);
  if (leader?.role !== 'leader' || leader.term !== term) return null;
  const at = view.conflict(sender, leader, upTo);
  if (at === null) return null;
  return `it has entry ${at} of term ${sender.log.get(at)?.term}, and not that of term ${leader.log.get(at)?.term}`;
}

/**
 * Describes an acknowledgement of entries that the follower has not actually stored. Nodes often repeat these, so only two kinds are highlighted: a
 * follower's first in a term, and its first that covers each entry cited by the anomaly.
 */
function falsely(scene: Scene, { from, to, term, index }: MessageTrace, told: Told, why: string): Told {
  const cited = scene.cited.central.filter((entry) => entry.index <= (index ?? 0));
  const isNews = [null, ...cited].map((entry) => scene.isNews(`false ${from} ${term} ${entry?.index}`)).includes(true);
  const words = `${told.words}, although ${why}`;
  if (isNews) return { words, weight: 1, isWrong: true };
  return { words, weight: 3, isWrong: true, alike: `false ${from} ${to}` };
}
