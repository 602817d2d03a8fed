import type { BrokenRule } from '../../checker/protocol.ts';
import { latestConfiguration } from '../../raft/protocol/configuration.ts';
import type { Effect, Event } from '../../raft/protocol/events.ts';
import type { Answer, Configuration, Message, NodeId } from '../../raft/protocol/messages.ts';
import type { Leader, State } from '../../raft/protocol/state.ts';
import { missingMajority } from './rules.ts';
import { StateLog } from './state-log.ts';
import type { WatchedStep } from './step-watch.ts';

export function hasMajority(configuration: Configuration, nodes: Iterable<NodeId>): boolean {
  return missingMajority([configuration], [...nodes]) === null;
}

/**
 * Checks that one node does what it can and disrupts nothing without cause, from its start to its end. A mistake of this kind loses no data. Clients
 * notice it only as a delay, and only if the right fault happens to be active.
 */
export class LivenessWatch {
  readonly #node: NodeId;
  readonly #check: (broken: BrokenRule) => void;
  /** The last time that a leader was heard, on the node's clock. Null after an election timeout, undefined before the first step. */
  #heardMs: number | null | undefined;
  /** The nodes that have granted a prevote since the last election timeout, and a vote in the current term. */
  readonly #prevotes = new Set<NodeId>();
  readonly #votes = new Set<NodeId>();
  /** The followers that have responded since the leader's last quorum check, and the number of consecutive checks without a majority. */
  readonly #responders = new Set<NodeId>();
  #silentChecks = 0;

  constructor(node: NodeId, check: (broken: BrokenRule) => void) {
    this.#node = node;
    this.#check = check;
  }

  stepped(step: WatchedStep): void {
    const { before, after, events, effects } = step;
    if (this.#heardMs === undefined) this.#heardMs = before.heardMs;
    const [only] = events;
    // With several events in one step, it is not known which of them caused what.
    if (only?.type === 'receive' && events.length === 1) this.#checkResponse(only, step);
    if (only?.type === 'timeout' && only.timer === 'election' && events.length === 1) this.#checkQuorumCheck(step);
    if (after.term !== before.term) this.#votes.clear();
    if (after.term !== before.term || after.configurations !== before.configurations) this.#silentChecks = 0;
    for (const event of events) this.#record(event, step);
    // Which of several messages were from the current term is known only to the node.
    if (events.length > 1 && after.term !== before.term) this.#heardMs = after.heardMs;
    if (after.role.name === 'leader' && after.configurations !== before.configurations)
      this.#checkPromotion(step, after.role);
    if (after.role.name === 'leader') this.#checkLeader(after, after.role);
    else if (after.role.name !== 'follower') this.#checkCandidate(step);
    for (const effect of effects) for (const answer of answersIn(effect)) this.#checkAnswer(answer, step);
  }

  #record(event: Event, { before, after }: WatchedStep): void {
    if (event.type === 'timeout' && event.timer === 'election') {
      if (before.role.name !== 'leader') this.#heardMs = null;
      this.#prevotes.clear();
      this.#responders.clear();
    }
    if (event.type !== 'receive') return;
    const { from, message } = event;
    if (message.kind === 'prevote' && message.granted && message.term === before.term + 1) this.#prevotes.add(from);
    if (message.kind === 'vote' && message.granted && message.term === after.term) this.#votes.add(from);
    if (fromLeader.has(message.kind) && message.term >= before.term) this.#heardMs = event.nowMs;
    if (isResponse(message) && message.term === after.term && before.role.name === 'leader') this.#responders.add(from);
  }

  /** Checks the reaction to a request for a vote or prevote, and to the request to take over. */
  #checkResponse({ from, message, nowMs }: Event & { type: 'receive' }, { before, after, effects }: WatchedStep): void {
    const { config, term, role, votedFor } = before;
    if (message.kind === 'timeout-now' && message.term === term && role.name === 'follower') {
      if (isVoter(before) && after.term === term)
        this.#broken('stalled', after, `is told by ${from} to take over, but starts no election`);
    }
    if (message.kind !== 'request-prevote' && message.kind !== 'request-vote') return;
    const heardMs = this.#heardMs ?? Number.NEGATIVE_INFINITY;
    const hasLeader = config.checkQuorum && (role.name === 'leader' || nowMs - heardMs < config.minElectionTimeoutMs);
    const isDisruptive = hasLeader && !(message.kind === 'request-vote' && message.transfer);
    const isGranted = effects.some(
      (effect) => effect.type === 'send' && 'granted' in effect.message && effect.message.granted,
    );
    const what = message.kind === 'request-vote' ? 'vote' : 'prevote';
    if (isGranted && isDisruptive)
      this.#broken('needless-election', after, `grants ${from} a ${what}, though it has a leader`);
    const lastTerm = new StateLog(before).termAt(before.log.last) ?? 0;
    const isUpToDate =
      message.lastLogTerm > lastTerm || (message.lastLogTerm === lastTerm && message.lastLogIndex >= before.log.last);
    const isFree = message.term > term || (what === 'vote' && message.term === term && (votedFor ?? from) === from);
    if (!isGranted && !isDisruptive && isUpToDate && isFree)
      this.#broken(
        'needless-refusal',
        after,
        `grants ${from} no ${what}, though it has neither a leader nor a better log`,
      );
  }

  #checkQuorumCheck({ before, after }: WatchedStep): void {
    if (before.role.name !== 'leader') return;
    const isHeard = hasMajority(latestConfiguration(before), [this.#node, ...this.#responders]);
    this.#silentChecks = isHeard ? 0 : this.#silentChecks + 1;
    if (after.role.name !== 'leader') {
      if (isHeard)
        this.#broken(
          'needless-election',
          after,
          'steps down, though a majority has responded since its last quorum check',
        );
    } else if (after.role.transfer !== null) {
      this.#broken('stalled', after, 'still holds requests back for a transfer after an election timeout');
    } else if (this.#silentChecks > 2 && before.config.checkQuorum) {
      this.#broken(
        'stalled',
        after,
        `stays leader, though no majority has responded in ${this.#silentChecks} election timeouts`,
      );
    }
  }

  #checkCandidate({ before, after, events }: WatchedStep): void {
    const { role, durableWrite, config } = after;
    const members = latestConfiguration(after);
    const hasPrevotes = hasMajority(members, [this.#node, ...this.#prevotes]);
    if (role.name === 'pre-candidate' && hasPrevotes)
      this.#broken('stalled', after, 'has the prevotes of a majority, but starts no election');
    if (role.name !== 'candidate') return;
    if (hasMajority(members, [...(durableWrite >= role.ownVoteWrite ? [this.#node] : []), ...this.#votes]))
      this.#broken('stalled', after, 'has the votes of a majority, but does not lead');
    const isTold = events.some((event) => event.type === 'receive' && event.message.kind === 'timeout-now');
    if (after.term > before.term && config.preVote && !hasPrevotes && !isTold && events.length === 1)
      this.#broken('needless-election', after, 'starts an election without the prevotes of a majority');
  }

  /** Checks that a leader makes no node a voter that has acknowledged nothing. Commits would wait for it (dissertation, section 4.2.1). */
  #checkPromotion({ before, after }: WatchedStep, role: Leader): void {
    const isAppended = (after.configurations.at(-1)?.index ?? 0) > Math.max(before.log.last, role.termStart);
    const silent = latestConfiguration(after).find(
      ({ id, standing }, at) => standing === 'incoming' && id !== this.#node && role.progress[at]?.match === 0,
    );
    if (isAppended && silent !== undefined)
      this.#broken('stalled', after, `makes ${silent.id} a voter before it has caught up`);
  }

  #checkLeader(state: State, role: Leader): void {
    const { commitIndex, log, configurations, durableIndex } = state;
    const members = latestConfiguration(state);
    const ahead = role.progress.findIndex(({ round }) => round > role.round);
    if (ahead >= 0)
      this.#broken(
        'current-term',
        state,
        `counts a response of ${members[ahead]?.id} for a heartbeat round that has not begun`,
      );
    const holders = (index: number) =>
      members.flatMap(({ id }, at) =>
        (id === this.#node ? durableIndex : (role.progress[at]?.match ?? 0)) >= index ? [id] : [],
      );
    const next = Math.max(commitIndex + 1, role.termStart, configurations.at(-1)?.index ?? 0);
    if (next <= log.last && hasMajority(members, holders(next)))
      this.#broken('stalled', state, `does not commit entry ${next}, though it knows that a majority has stored it`);
    if (commitIndex < log.last) return;
    if (role.uncommittedBytes !== 0)
      this.#broken(
        'stalled',
        state,
        `counts ${role.uncommittedBytes} uncommitted bytes, though its whole log is committed`,
      );
    if (members.some(({ standing }) => standing !== 'voter' && standing !== 'learner'))
      this.#broken('stalled', state, 'has committed a joint configuration, but does not leave it');
    if (!isVoter(state))
      this.#broken('stalled', state, 'stays leader, though it has committed its own removal from the voters');
    if (role.transfer?.told === false && holders(log.last).includes(role.transfer.to))
      this.#broken(
        'stalled',
        state,
        `does not tell ${role.transfer.to} to take over, though that node has the whole log`,
      );
  }

  /** Checks that an outcome is unknown only if the request may have taken effect. */
  #checkAnswer(answer: Answer, { before, after, events }: WatchedStep): void {
    if (
      answer.ok ||
      answer.definite ||
      events.some((event) => event.type === 'receive' && event.message.kind === 'forward-answers')
    )
      return;
    const hasSameLeader =
      before.term === after.term &&
      before.role.name === 'leader' &&
      after.role.name === 'leader' &&
      before.draining === null;
    if (answer.code === 'leadership-lost' ? hasSameLeader : !mayHaveEffect.includes(answer.code))
      this.#broken(
        'needless-error',
        after,
        `reports an unknown outcome (${answer.code}) for a request whose outcome it can know`,
      );
  }

  #broken(rule: BrokenRule['rule'], { term }: State, what: string): void {
    this.#check({ rule, nodes: [this.#node], sentence: `in term ${term}, ${this.#node} ${what}`, term });
  }
}

const fromLeader: ReadonlySet<Message['kind']> = new Set(['append-entries', 'commit', 'install-snapshot']);
const mayHaveEffect = ['transfer-failed', 'session-expired', 'already-acknowledged'];

function isResponse(message: Message): boolean {
  if (message.kind === 'append-rejected') return message.prevLogIndex > 0;
  return message.kind === 'append-accepted' || message.kind === 'snapshot-taken';
}

function isVoter(state: State): boolean {
  return latestConfiguration(state).some(({ id, standing }) => id === state.config.id && standing !== 'learner');
}

function answersIn(effect: Effect): readonly Answer[] {
  if (effect.type === 'answer') return [effect.answer];
  return effect.type === 'send' && effect.message.kind === 'forward-answers'
    ? effect.message.answers.map(({ answer }) => answer)
    : [];
}
