import * as fc from 'fast-check';
import { isConfigurationCommitted, isJoint, latestConfiguration } from '../../../src/raft/protocol/configuration.ts';
import type { Configuration, MemberRole, NodeId, SessionStamp } from '../../../src/raft/protocol/messages.ts';
import type { ProtocolConfig } from '../../../src/raft/protocol/state.ts';
import { ProtocolCluster } from './cluster.ts';
import { check } from './invariants.ts';
import { type ClusterOptions, forcedChange, members } from './setup.ts';

/** The possible events and their weights. */
const frequencies = {
  deliver: 20,
  flow: 20,
  sync: 8,
  store: 5,
  drop: 4,
  heartbeat: 8,
  election: 2,
  rivals: 1,
  wait: 4,
  broadcast: 8,
  session: 1,
  stamped: 5,
  read: 5,
  snapshot: 4,
  compact: 3,
  crash: 3,
  stop: 1,
  start: 3,
  change: 2,
  transfer: 1,
  cut: 2,
  heal: 3,
};

type Action = keyof typeof frequencies;

/** One event; `pick` selects its target and variant. */
export interface ScheduleEvent {
  readonly do: Action;
  readonly pick: number;
}

const scheduleEvent: fc.Arbitrary<ScheduleEvent> = fc.record({
  do: fc.oneof(
    ...Object.entries(frequencies).map(([action, weight]) => ({ weight, arbitrary: fc.constant(action as Action) })),
  ),
  pick: fc.nat(10_000),
});

export interface Schedule {
  readonly config: Partial<ProtocolConfig>;
  readonly events: readonly ScheduleEvent[];
}

export const schedules: fc.Arbitrary<Schedule> = fc.record({
  config: fc.record({
    preVote: fc.boolean(),
    checkQuorum: fc.boolean(),
    keptEntries: fc.constantFrom(0, 3),
    keptBytes: fc.constantFrom(100, 1_000_000),
  }),
  events: fc.array(scheduleEvent, { minLength: 30, maxLength: 400, size: 'max' }),
});

/** A session client that retries unanswered messages on any node. */
class SessionClient {
  readonly #cluster: ProtocolCluster;
  readonly #opening: number[] = [];
  #session: number | null = null;
  #sent: { readonly sequence: number; readonly requestIds: number[] }[] = [];
  #last = 0;

  constructor(cluster: ProtocolCluster) {
    this.#cluster = cluster;
  }

  open(name: NodeId, requestId: number): void {
    this.#opening.push(requestId);
    const limits = { maxSessions: 1 + (requestId % 3), maxPendingMessages: 100 };
    this.#cluster.request(name, requestId, { type: 'open-session', limits });
  }

  send(name: NodeId, requestId: number, pick: number): void {
    this.#useNewest();
    if (this.#session === null) {
      return;
    }
    const retried = pick % 2 === 0 ? this.#sent[(pick >> 1) % Math.max(1, this.#sent.length)] : undefined;
    const sent = retried ?? { sequence: ++this.#last, requestIds: [] };
    if (retried === undefined) {
      this.#sent.push(sent);
    }
    sent.requestIds.push(requestId);
    const stamp: SessionStamp = { session: this.#session, sequence: sent.sequence, acknowledged: this.#acknowledged() };
    this.#cluster.broadcast(name, requestId, `s${stamp.session}.${stamp.sequence}`, stamp);
  }

  #useNewest(): void {
    for (const requestId of this.#opening.splice(0)) {
      const reply = this.#cluster.replies.get(requestId);
      if (reply === undefined) {
        this.#opening.push(requestId);
      } else if (reply.ok) {
        [this.#session, this.#sent, this.#last] = [reply.session ?? null, [], 0];
      }
    }
  }

  /** Up to where all messages have been answered; now and then it still sends one of them again. */
  #acknowledged(): number {
    const open = this.#sent.find(({ requestIds }) => !requestIds.some((id) => this.#cluster.replies.get(id)?.ok));
    return (open?.sequence ?? this.#last + 1) - 1;
  }
}

/** Runs a random schedule on three members and two nodes that may join. */
export class Player {
  readonly cluster: ProtocolCluster;
  readonly #client: SessionClient;
  readonly #config: Partial<ProtocolConfig>;
  #request = 0;

  constructor(config: Partial<ProtocolConfig>, options: Pick<ClusterOptions, 'step' | 'traceOf' | 'goesOn'> = {}) {
    this.#config = config;
    this.cluster = new ProtocolCluster(['a', 'b', 'c'], { config, joining: ['d', 'e'], ...options });
    this.#client = new SessionClient(this.cluster);
    this.cluster.timeout('a');
    this.#flow(40);
  }

  play({ do: action, pick }: ScheduleEvent): void {
    this.#actions[action](this.#name(pick), Math.floor(pick / 5));
  }

  readonly #actions: Record<Action, (name: NodeId, pick: number) => void> = {
    deliver: (_, pick) => this.cluster.deliver(this.#messageIndex(pick)),
    flow: (_, pick) => this.#flow(2 + (pick % 40)),
    sync: (name, pick) => this.cluster.sync(name, 1 + (pick % 3)),
    store: (name) => this.cluster.store(name),
    drop: (_, pick) => {
      const dropped = this.cluster.network[this.#messageIndex(pick)];
      this.cluster.drop((envelope) => envelope === dropped);
    },
    heartbeat: (name) => this.#fire(name, 'heartbeat'),
    election: (name) => this.#fire(name, 'election'),
    rivals: (name, pick) => {
      this.#fire(name, 'election');
      this.#fire(this.#name(pick), 'election');
    },
    wait: (_, pick) => {
      this.cluster.nowMs += pick % 80;
    },
    broadcast: (name, pick) => this.cluster.broadcast(this.#knowing(name, pick), ++this.#request),
    session: (name) => this.#client.open(this.#knowing(name, 0), ++this.#request),
    stamped: (name, pick) => this.#client.send(this.#knowing(name, pick), ++this.#request, pick),
    read: (name) => this.cluster.read(name, ++this.#request),
    snapshot: (name) => this.cluster.snapshot(name),
    compact: () => {
      const name = this.cluster.leader ?? 'a';
      this.cluster.snapshot(name);
      this.cluster.store(name);
    },
    crash: (name, pick) => {
      // A no-op if everything is durable.
      const writing = this.cluster.names.filter((item) => this.cluster.member(item).disk.unsynced.length > 0);
      const crashed = writing[pick % Math.max(1, writing.length)] ?? name;
      this.cluster.crash(crashed, pick % 3, pick % 2);
      this.cluster.restart(crashed);
    },
    stop: (name, pick) => this.cluster.crash(name, pick % 3, pick % 2),
    start: () => this.#startAll(),
    change: (name, pick) => this.#change(this.#knowing(name, pick), pick),
    transfer: (name, pick) => {
      const to = this.#name(pick);
      this.cluster.request(this.#knowing(name, pick), ++this.#request, { type: 'transfer-leadership', to });
    },
    cut: (_, pick) => this.#cut(pick),
    heal: () => this.cluster.heal(),
  };

  /**
   * Everything works again: within some elections there is a leader, all members agree, and no
   * request is left unanswered.
   */
  assertLiveness(): void {
    const { cluster } = this;
    cluster.heal();
    this.#startAll();
    cluster.pass(1000);
    this.#stopDisruptiveNodes();
    cluster.pass(1000);
    const leader = this.#awaitLeader();
    const state = cluster.state(leader);
    const configuration = latestConfiguration(state);
    check(!isJoint(configuration) && isConfigurationCommitted(state), 'a change goes on and on');
    this.#assertReplies(configuration);
    const requests = configuration.map(({ id }) => {
      cluster.broadcast(id, ++this.#request);
      return this.#request;
    });
    cluster.pass(500);
    for (const request of requests) {
      check(cluster.replies.get(request)?.ok === true, `${request} is not done`);
    }
    for (const { id } of configuration) {
      const { commitIndex } = cluster.state(id);
      check(commitIndex === cluster.state(leader).commitIndex, `${id} is at ${commitIndex}`);
    }
  }

  #assertReplies(configuration: Configuration): void {
    const { cluster } = this;
    for (const [requestId, { node, request }] of cluster.pendingRequests) {
      // A former member does not hear how far the others are.
      const isLeftOut = request === 'read' && !configuration.some(({ id }) => id === node);
      const isHeard = cluster.replies.has(requestId) || cluster.unheard.has(requestId) || isLeftOut;
      check(isHeard, `${node} does not answer ${requestId}: ${JSON.stringify(request)}`);
    }
  }

  #awaitLeader(): NodeId {
    for (let elections = 0; elections < 20; elections++) {
      if (this.cluster.leader !== null) {
        return this.cluster.leader;
      }
      this.cluster.pass(50);
    }
    throw new Error('there is no leader');
  }

  /**
   * A node that was left out of the cluster may time out for ever, if nodes vote while they hear
   * from a leader.
   */
  #stopDisruptiveNodes(): void {
    const { cluster } = this;
    if (this.#config.checkQuorum) {
      return;
    }
    const configuration = latestConfiguration(cluster.state(this.#awaitLeader()));
    for (const name of cluster.names) {
      if (!configuration.some(({ id }) => id === name)) {
        cluster.crash(name);
      }
    }
  }

  #startAll(): void {
    for (const name of this.cluster.names) {
      if (!this.cluster.member(name).up) {
        this.cluster.restart(name);
      }
    }
  }

  #messageIndex(pick: number): number {
    return pick % Math.max(1, this.cluster.network.length);
  }

  #name(pick: number): NodeId {
    return this.cluster.names[pick % 5] ?? 'a';
  }

  /** Prefer a node that knows the leader, or few requests would succeed. */
  #knowing(name: NodeId, pick: number): NodeId {
    const { role } = this.cluster.state(name);
    const knows = role.name === 'leader' || (role.name === 'follower' && role.leader !== null);
    return knows || pick % 4 === 0 ? name : (this.cluster.leader ?? name);
  }

  /** Messages come in order and disks work for a while, so that the cluster makes progress. */
  #flow(count: number): void {
    for (let i = 0; i < count; i++) {
      for (const name of this.cluster.names) {
        if (this.cluster.member(name).up) {
          this.cluster.sync(name);
        }
      }
      this.cluster.deliver(0);
    }
  }

  #fire(name: NodeId, timer: 'election' | 'heartbeat'): void {
    const { timers } = this.cluster.member(name);
    if (timers.has(timer)) {
      this.cluster.timeout(name, timer);
    }
  }

  #change(name: NodeId, pick: number): void {
    const roles: (MemberRole | null)[] = ['voter', 'voter', 'learner', null];
    const listed = this.cluster.names.flatMap((id, at) => {
      const role = roles[Math.floor(pick / 4 ** at) % 4] ?? null;
      return role === null ? [] : [[id, role] as const];
    });
    this.cluster.request(name, ++this.#request, {
      ...forcedChange(members(...listed)),
      force: this.#request % 2 === 0,
    });
  }

  #cut(pick: number): void {
    const { cluster } = this;
    const apart = cluster.names.filter((_, at) => ((pick >> at) & 1) === 1);
    if (pick % 3 === 0) {
      cluster.isCut = (from, to) => apart.includes(from) && !apart.includes(to);
    } else {
      cluster.cutOff(...apart);
    }
  }
}
