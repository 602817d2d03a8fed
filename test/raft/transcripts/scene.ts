import { present } from '../../../src/base/assert.ts';
import type { MemberRole, NodeId, Request } from '../../../src/raft/protocol/messages.ts';
import type { ProtocolConfig } from '../../../src/raft/protocol/state.ts';
import { type Envelope, ProtocolCluster } from '../protocol/cluster.ts';
import { forcedChange, members } from '../protocol/setup.ts';
import { formatEnvelope, formatMember, formatMembership, formatReply } from './format.ts';

type Command = (args: readonly string[]) => readonly string[] | undefined;

/** A cluster that executes the commands of a transcript and reports the result of each. */
export class Scene {
  #cluster: ProtocolCluster | null = null;
  #names: readonly NodeId[] = [];
  #joining: readonly NodeId[] = [];
  #logs: Record<NodeId, number[]> = {};
  #config: Partial<ProtocolConfig> = {};
  #disksAreQuick = false;
  #requests: string[] = [];
  #reported = new Map<NodeId, string>();
  #replied = new Set<number>();

  readonly #commands: Readonly<Record<string, Command>> = {
    // The cluster, before anything happens: a new one with each `nodes`.
    nodes: (names) => this.#begin(names),
    joining: (names) => this.#prepare(() => (this.#joining = names)),
    log: ([name = '', ...terms]) => this.#prepare(() => (this.#logs[name] = terms.map(Number))),
    option: ([name = '', value]) => this.#prepare(() => (this.#config = { ...this.#config, [name]: optionOf(value) })),
    'quick-disks': () => this.#prepare(() => (this.#disksAreQuick = true)),

    // The commands for time.
    timeout: ([name = '']) => this.#watch((cluster) => cluster.timeout(name)),
    heartbeat: ([name = '']) => this.#watch((cluster) => cluster.timeout(name, 'heartbeat')),
    wait: ([ms]) => this.#watch((cluster) => cluster.wait(Number(ms))),
    pass: ([ms]) => this.#summarize((cluster) => cluster.pass(Number(ms))),

    // The commands for the network and the disks.
    deliver: (args) => this.#watch((cluster) => cluster.deliver(cluster.network.indexOf(this.#find(args)))),
    drop: (args) => this.#watch((cluster) => this.#drop(cluster, args)),
    exchange: (names) => this.#summarize((cluster) => exchange(cluster, names, () => true)),
    votes: (names) => this.#summarize((cluster) => exchange(cluster, names, isAboutVotes)),
    settle: () => this.#summarize((cluster) => cluster.settle()),
    partition: (args) => this.#watch((cluster) => partition(cluster, args)),
    heal: () => this.#watch((cluster) => cluster.heal()),
    sync: ([name = '']) => this.#watch((cluster) => cluster.sync(name)),
    snapshot: ([name = '']) => this.#watch((cluster) => cluster.snapshot(name)),
    store: ([name = '']) => this.#watch((cluster) => cluster.store(name)),
    crash: ([name = '']) => this.#watch((cluster) => cluster.crash(name)),
    restart: ([name = '']) => this.#watch((cluster) => cluster.restart(name)),

    // The commands for requests of clients.
    broadcast: ([name = '', text = '']) =>
      this.#submit(`broadcast ${text}`, (cluster, id) => cluster.broadcast(name, id, text)),
    read: ([name = '']) => this.#submit(`read at ${name}`, (cluster, id) => cluster.read(name, id)),
    'open-session': ([name = '']) =>
      this.#request(name, 'open session', {
        type: 'open-session',
        limits: { maxSessions: 3, maxPendingMessages: 100 },
      }),
    /**
     * `send a 2 1 0 x`: the message x, which is number 1 of session 2, whose client knows the
     * responses up to 0.
     */
    send: ([name = '', session, sequence, acknowledged, text = '']) => {
      const stamp = { session: Number(session), sequence: Number(sequence), acknowledged: Number(acknowledged) };
      return this.#submit(`send ${text}`, (cluster, id) => cluster.broadcast(name, id, text, stamp));
    },
    transfer: ([name = '', to = '']) => this.#request(name, `transfer to ${to}`, { type: 'transfer-leadership', to }),
    change: ([name = '', ...args]) => {
      const target = members(...args.map(memberOf));
      return this.#request(name, `change to ${args.join(' ')}`, forcedChange(target));
    },

    // Queries.
    show: () => this.#each((name, cluster) => formatMember(name, cluster.member(name))),
    members: () => this.#each((name, cluster) => formatMembership(name, cluster.member(name))),
    network: () => this.#now.network.map(formatEnvelope),
  };

  command(line: string): readonly string[] {
    const [name = '', ...args] = line.split(/\s+/);
    const command = present(this.#commands[name], () => `no such command: ${name}`);
    return command(args) ?? [];
  }

  get #now(): ProtocolCluster {
    this.#cluster ??= new ProtocolCluster(this.#names, {
      joining: this.#joining,
      logs: this.#logs,
      config: { chunkBytes: 60, ...this.#config },
    });
    return this.#cluster;
  }

  #begin(names: readonly NodeId[]): undefined {
    [this.#cluster, this.#names, this.#joining, this.#logs, this.#config] = [null, names, [], {}, {}];
    this.#disksAreQuick = false;
    this.#requests = [];
    this.#reported.clear();
    this.#replied.clear();
  }

  #prepare(prepare: () => unknown): undefined {
    if (this.#cluster !== null) {
      throw new Error('the cluster runs already');
    }
    prepare();
  }

  /** Reports changed nodes, sent messages and replies. */
  #watch(happen: (cluster: ProtocolCluster) => void): string[] {
    return this.#report((cluster) => {
      const before = new Set(cluster.network);
      happen(cluster);
      if (this.#disksAreQuick) {
        syncAll(cluster);
      }
      return cluster.network.filter((envelope) => !before.has(envelope)).map(formatEnvelope);
    });
  }

  /** The same, but without the messages. */
  #summarize(happen: (cluster: ProtocolCluster) => void): string[] {
    return this.#report((cluster) => {
      happen(cluster);
      return [];
    });
  }

  #report(happen: (cluster: ProtocolCluster) => readonly string[]): string[] {
    const cluster = this.#now;
    if (this.#reported.size === 0) {
      this.#changes(cluster);
    }
    const messages = happen(cluster);
    return [...this.#changes(cluster), ...messages, ...this.#replies(cluster)];
  }

  #changes(cluster: ProtocolCluster): string[] {
    return cluster.names.flatMap((name) => {
      const args = formatMember(name, cluster.member(name));
      const isNew = this.#reported.get(name) !== args;
      this.#reported.set(name, args);
      return isNew ? [args] : [];
    });
  }

  #replies(cluster: ProtocolCluster): string[] {
    const fresh = [...cluster.replies].filter(([requestId]) => !this.#replied.has(requestId));
    return fresh.map(([requestId, reply]) => {
      this.#replied.add(requestId);
      return `answer to ${this.#requests[requestId - 1]}: ${formatReply(reply)}`;
    });
  }

  #submit(request: string, send: (cluster: ProtocolCluster, requestId: number) => void): string[] {
    return this.#watch((cluster) => send(cluster, this.#requests.push(request)));
  }

  #request(name: NodeId, args: string, request: Request): string[] {
    return this.#submit(args, (cluster, id) => cluster.request(name, id, request));
  }

  #each(args: (name: NodeId, cluster: ProtocolCluster) => string): string[] {
    const cluster = this.#now;
    this.#changes(cluster);
    return cluster.names.map((name) => args(name, cluster));
  }

  /** `a->b`, or `a->b vote`: the oldest such message. */
  #find([link = '', kind]: readonly string[]): Envelope {
    const found = this.#now.network.find(
      ({ from, to, message }) => `${from}->${to}` === link && (kind === undefined || message.kind === kind),
    );
    return present(found, `no such message is under way: ${link} ${kind ?? ''}`);
  }

  #drop(cluster: ProtocolCluster, args: readonly string[]): void {
    if (args[0] === 'all') {
      cluster.drop(() => true);
    } else {
      const dropped = this.#find(args);
      cluster.drop((envelope) => envelope === dropped);
    }
  }
}

function optionOf(word: string | undefined): boolean | number {
  return word === undefined ? true : Number(word);
}

/** `d`, or `d:learner`. */
function memberOf(word: string): readonly [NodeId, MemberRole] {
  const [id = '', role = 'voter'] = word.split(':');
  if (role !== 'voter' && role !== 'learner') {
    throw new Error(`no such role: ${role}`);
  }
  return [id, role];
}

function syncAll(cluster: ProtocolCluster): void {
  for (const name of cluster.names) {
    if (cluster.member(name).up) {
      cluster.sync(name);
    }
  }
}

/**
 * All messages of a kind between these arrive, until there are no more; the rest stays where it is.
 */
function exchange(cluster: ProtocolCluster, names: readonly NodeId[], isMeant: (envelope: Envelope) => boolean): void {
  for (let i = 0; i < 10_000; i++) {
    for (const name of names) {
      cluster.sync(name);
    }
    const index = cluster.network.findIndex(
      (envelope) => names.includes(envelope.from) && names.includes(envelope.to) && isMeant(envelope),
    );
    if (index === -1) {
      return;
    }
    cluster.deliver(index);
  }
  throw new Error('they do not come to an end');
}

function isAboutVotes({ message }: Envelope): boolean {
  return message.kind === 'request-vote' || message.kind === 'vote';
}

/** `partition a b | c d e` */
function partition(cluster: ProtocolCluster, args: readonly string[]): void {
  const sides = args.join(' ').split('|');
  const sideOf = (name: NodeId) => sides.findIndex((side) => side.split(' ').includes(name));
  cluster.isCut = (from, to) => sideOf(from) !== sideOf(to);
}
