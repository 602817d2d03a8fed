import { assert, present } from '../../base/assert.ts';
import { asChaosError, type Callback, success } from '../../base/errors.ts';
import { addToList } from '../../base/multimap.ts';
import { type Clock, nowMs } from '../../base/ports/clock.ts';
import { type Address, type Connection, type Listener, type Network, parseAddress } from '../../base/ports/network.ts';
import { type MetNode, withoutStarts } from '../codec/directories.ts';
import { defaultTiming, type Timing } from '../driver/timers.ts';
import { type NoticeCode, Notices, type Refusal } from '../notices.ts';
import type { Message, NodeId } from '../protocol/messages.ts';
import { encodeFrame, type Frame, headerBytes, type KnownDirectories } from './frames.ts';
import { InboundConnection, type InboundEvents, type Reassembly } from './inbound-connection.ts';
import { linkTimeouts, maxFrameBytes, maxUnidentified } from './limits.ts';
import { type DirectoryMemory, MetDirectories } from './met-directories.ts';
import type { Trouble } from './outage.ts';
import { PeerLink } from './peer-link.ts';
import { ReplayWindow } from './replay-window.ts';
import { type Greeting, Roster, shownName } from './roster.ts';
import { isUrgent, messageId, type Peer, type Transport, type TransportEvents } from './transport.ts';

export interface PeerTransportSettings {
  readonly clusterId: string;
  readonly id: NodeId;
  /** The number of times this node has started, including the current start. Used to keep message ids unique. */
  readonly boot: number;
  readonly listen: Address;
  /** The `host:port` address at which other nodes can reach this node. */
  readonly address: string;
  /** Other nodes' addresses from this node's settings. They are tried in addition to the addresses in the log. */
  readonly told?: ReadonlyMap<NodeId, string>;
  /** The address at which this node's application can be reached. It is advertised to the other members. */
  readonly clientAddress?: string | null;
  /** The range of the randomized election timeouts. Connection timeouts are derived from it. */
  readonly electionTimeoutMs?: Timing['electionTimeoutMs'];
}

/** State kept for another node's current process, shared by all connections from that process. */
interface Sender extends Reassembly {
  readonly boot: number;
  /** Urgent messages overtake the others by any distance, so each kind has its own window. */
  readonly windows: { readonly urgent: ReplayWindow; readonly ordered: ReplayWindow };
  /** The log id from the node's last greeting; null if the node is not bound to a log yet. */
  logId: number | null;
  /** The connection on which a duplicate message was last reported. */
  repeatedOn: InboundConnection | null;
}

/**
 * Carries messages between members. Each pair of nodes uses one connection per direction. The roster decides which nodes are accepted. With TLS, a
 * node's certificate must also contain the node's name.
 *
 * Connections may lose, duplicate and reorder whole frames. Duplicate messages are dropped. If a `hello` is lost, duplicated or late, the connection
 * is closed and the sender opens a new one.
 */
export class PeerTransport implements Transport {
  readonly #clock: Clock;
  readonly #network: Network;
  readonly #settings: PeerTransportSettings;
  readonly #roster: Roster;
  readonly #directories: MetDirectories;
  readonly #links = new Map<NodeId, PeerLink>();
  /** Links that are still sending their remaining frames to removed peers. */
  readonly #leaving = new Map<NodeId, PeerLink>();
  readonly #inbound = new Set<InboundConnection>();
  /** The most recent inbound connection from each admitted node. */
  readonly #admitted = new Map<NodeId, InboundConnection>();
  readonly #senders = new Map<NodeId, Sender>();
  readonly #notices: Notices;
  #events: TransportEvents | null = null;
  #listener: Listener | null = null;
  #lastNumber = 0;
  #lastStream = 0;
  #stopped = false;

  constructor(clock: Clock, network: Network, settings: PeerTransportSettings, directories: DirectoryMemory) {
    this.#clock = clock;
    this.#network = network;
    this.#settings = settings;
    this.#notices = new Notices(clock, (what, code, count) => this.#events?.noticed(what, code, count));
    this.#directories = new MetDirectories(directories, settings.boot);
    const { clusterId, id, boot, address, told = new Map(), clientAddress = null } = settings;
    this.#roster = new Roster({ clusterId, from: id, boot, address, clientAddress }, told);
  }

  start(events: TransportEvents, done: Callback<void>): void {
    this.#events = events;
    this.#network.listen(
      this.#settings.listen,
      (connection) => this.#onConnection(connection),
      (outcome) => {
        if (!outcome.ok) {
          done(outcome);
          return;
        }
        this.#listener = outcome.value;
        if (this.#stopped) this.#listener.close();
        this.#keepLinks();
        done(success(undefined));
      },
    );
  }

  /** The reasons why other nodes are not connected; empty if all are connected. */
  get troubles(): readonly Trouble[] {
    return [...this.#links.values()].flatMap((link) => link.troubles);
  }

  setPeers(peers: readonly Peer[], configurationIndex: number | null): void {
    this.#roster.setPeers(peers, configurationIndex);
    this.#notices.forget();
    this.#refuseUnknownNodes();
    this.#keepLinks();
    // A peer that refused this node earlier may accept it now, so retry all links immediately.
    for (const link of this.#links.values()) link.retryNow();
  }

  joinLog(idInLog: number | null, leader: NodeId | null): boolean {
    const known = this.#directories.logId;
    const logId = known ?? idInLog ?? (leader === null ? null : this.#senders.get(leader)?.logId) ?? null;
    if (known !== null || logId === null) return known !== null;
    this.#directories.joinLog(logId, this.#remembered('the log of the cluster'));
    for (const [from, sender] of this.#senders) {
      this.#partFrom(from, this.#directories.refusalOfLog({ from, logId: sender.logId }));
    }
    return true;
  }

  send(to: NodeId, message: Message): void {
    const { id, boot } = this.#settings;
    const events = present(this.#events, 'a transport is started before it sends');
    const number = ++this.#lastNumber;
    const name = messageId(id, boot, number);
    if (this.#take(to, message, number)) events.sent(to, message, name);
    else events.dropped(to, message, name);
  }

  backlogged(): readonly NodeId[] {
    return [...this.#links].filter(([, link]) => link.isBacklogged).map(([id]) => id);
  }

  /** The cluster's log id; null until it is known. */
  get logId(): number | null {
    return this.#directories.logId;
  }

  /** Returns the address of another node's application, or null if it is unknown. */
  clientAddressOf(id: NodeId): string | null {
    return this.#roster.clientAddressOf(id);
  }

  stop(): void {
    this.#stopped = true;
    this.#listener?.close();
    for (const link of [...this.#links.values(), ...this.#leaving.values()]) link.stop();
    for (const connection of [...this.#inbound]) connection.close();
  }

  #take(to: NodeId, message: Message, number: number): boolean {
    const link = this.#links.get(to);
    if (link === undefined) return false;
    const frame = encodeFrame({ kind: 'message', number, message });
    if (frame.length - headerBytes <= maxFrameBytes) return link.send(frame, isUrgent(message));
    this.#notices.notice(
      `dropped a ${message.kind} to ${to} that is longer than ${maxFrameBytes} bytes`,
      'bad-message',
    );
    return false;
  }

  /** Opens, closes and readdresses links to match the roster. */
  #keepLinks(): void {
    if (this.#listener === null || this.#stopped) return;
    const addresses = this.#roster.addresses();
    for (const [id, link] of this.#links) {
      if (addresses.has(id)) continue;
      this.#links.delete(id);
      this.#leaving.set(id, link);
      link.leave(() => this.#leaving.delete(id));
    }
    for (const [id, ofNode] of addresses) this.#keepLink(id, ofNode);
  }

  #keepLink(id: NodeId, ofNode: readonly string[]): void {
    const link = this.#links.get(id);
    const addresses = ofNode.flatMap((address) => this.#parsed(id, address));
    if (addresses.length === 0) {
      link?.stop();
      this.#links.delete(id);
    } else if (link !== undefined) {
      link.moveTo(addresses);
    } else {
      // The peer keeps one connection from this node, so a link from before its removal would displace the new one.
      this.#leaving.get(id)?.stop();
      const ports = {
        clock: this.#clock,
        network: this.#network,
        greeting: () => ({
          ...this.#roster.introductionTo(id),
          ...this.#directories.identityFor(id),
        }),
        answered: (directories: KnownDirectories) => this.#onAnswered(id, directories),
        notice: (what: string, code: NoticeCode) => this.#notices.notice(what, code),
        noticeAgain: (what: string, code: NoticeCode) => this.#events?.noticed(what, code, 1),
        nextStream: () => ++this.#lastStream,
        timeouts: linkTimeouts(this.#settings.electionTimeoutMs ?? defaultTiming.electionTimeoutMs),
      };
      this.#links.set(id, new PeerLink(ports, id, addresses));
    }
  }

  /**
   * Parses another node's address. An invalid address yields an empty list instead of an error, because it may have been supplied by a remote node.
   */
  #parsed(id: NodeId, address: string): readonly Address[] {
    try {
      return [parseAddress(address)];
    } catch (error) {
      const { message } = asChaosError(error, 'address');
      this.#notices.notice(`cannot connect to ${shownName(id)}: ${message}`, 'unreachable');
      return [];
    }
  }

  #onConnection(connection: Connection): void {
    const inbound = new InboundConnection(this.#clock, connection, this.#inboundEvents);
    this.#inbound.add(inbound);
    if (this.#inbound.size - this.#admitted.size > maxUnidentified) this.#closeStranger();
  }

  /**
   * Closes one connection when too many have not sent a greeting yet. It picks the host with the most such connections and closes that host's oldest
   * one. A connection flood from an outsider therefore displaces the outsider's own connections, not those of members on other hosts.
   */
  #closeStranger(): void {
    const byHost = new Map<string, InboundConnection[]>();
    for (const inbound of this.#inbound) {
      if (inbound.from === null) addToList(byHost, inbound.host, inbound);
    }
    const [most = []] = [...byHost.values()].sort((some, others) => others.length - some.length);
    const [oldest] = most;
    if (oldest === undefined) return;
    const what = `closed a connection from ${oldest.host}, since ${maxUnidentified} have not said hello yet`;
    this.#notices.notice(what, 'too-many-connections');
    oldest.close();
  }

  readonly #inboundEvents: InboundEvents = {
    introduced: (greeting, connection) => this.#onIntroduced(greeting, connection),
    reassembly: (connection) => this.#senders.get(this.#nodeOn(connection)) ?? { current: null },
    received: (frame, connection) => this.#onMessage(frame, connection),
    directories: () => ({
      directoryId: this.#directories.ownId,
      ofOthers: this.#directories.metOf(this.#roster.peerIds()),
    }),
    noticed: (what, code) => this.#notices.notice(what, code),
    ended: (connection) => {
      this.#inbound.delete(connection);
      const { from } = connection;
      if (from !== null && this.#admitted.get(from) === connection) this.#admitted.delete(from);
    },
  };

  /** The node that has introduced itself on a connection. `from` is set only after the first pong, which needs to know the node too. */
  #nodeOn(connection: InboundConnection): NodeId {
    return connection.from ?? [...this.#admitted].find(([, admitted]) => admitted === connection)?.[0] ?? '';
  }

  #onIntroduced(greeting: Greeting, connection: InboundConnection): Refusal | null {
    const { from, boot, directoryId, logId } = greeting;
    const atMs = nowMs(this.#clock);
    const mistake =
      this.#roster.misdirected(greeting) ??
      this.#directories.refusalOf(from, directoryId) ??
      this.#directories.refusalOfKnowing(greeting) ??
      this.#directories.refusalOfLog(greeting);
    if (mistake !== null) return mistake;
    const isProved = this.#directories.isProved(greeting);
    if (!isProved && this.#roster.isPeer(from)) {
      // The sender uses a member's name, but could be an impostor, because its greeting lacks this node's directory id. Close the connection and
      // greet the member at its known address instead. That greeting reveals this node's directory id, so only the genuine member can include it in
      // its next attempt.
      connection.close();
      if (this.#directories.noteClaim(from, directoryId)) this.#links.get(from)?.greetAgain();
      return null;
    }
    const refusal = this.#roster.refusalOfNew(greeting, isProved, atMs) ?? this.#directories.refusalOfCopy(greeting);
    if (refusal !== null) return this.#explained(from, refusal);
    this.#roster.admit(greeting, isProved, atMs);
    if (!this.#directories.hasMet(from)) this.#directories.noteClaim(from, directoryId);
    const sender = this.#senders.get(from);
    if (sender?.boot === boot) sender.logId = logId;
    else {
      const windows = { urgent: new ReplayWindow(), ordered: new ReplayWindow() };
      this.#senders.set(from, { boot, logId, windows, repeatedOn: null, current: null });
    }
    this.#admitted.get(from)?.close();
    this.#admitted.set(from, connection);
    // The roster holds a limited number of nodes. Admitting this node may have evicted another, which must now be refused.
    this.#refuseUnknownNodes();
    this.#keepLinks();
    // A node that has connected to us is probably reachable too, so try connecting to it immediately.
    this.#links.get(from)?.retryNow();
    this.#acceptOnceMet(greeting, connection);
    return null;
  }

  /**
   * Lets a node start sending messages. If it is a member that this node has never met, its directory id is made durable first. For a known member,
   * the connection is accepted immediately, and the member's latest start id is stored in the background.
   */
  #acceptOnceMet({ from, boot, directoryId, startIds }: Greeting, connection: InboundConnection): void {
    const id = startIds.at(-1);
    const start = id === undefined ? null : { count: boot, id };
    if (this.#roster.isPeer(from) && !this.#directories.hasMet(from)) {
      this.#meet(new Map([[from, { directoryId, start }]]), () => connection.accept());
      return;
    }
    connection.accept();
    if (start !== null) this.#directories.noteStart(from, start, this.#remembered(`the start of ${shownName(from)}`));
  }

  #meet(members: ReadonlyMap<NodeId, MetNode>, met: () => void): void {
    const names = [...members.keys()].map(shownName).join(' and ');
    this.#directories.meet(members, this.#remembered(`the directory of ${names}`, met));
  }

  #remembered(what: string, then: () => void = () => {}): Callback<void> {
    return (outcome) => {
      if (outcome.ok) then();
      else if (!this.#stopped) this.#notices.notice(`cannot remember ${what}: ${outcome.error.message}`, 'failed-disk');
    };
  }

  /**
   * Handles a peer's reply to this node's greeting or ping. The reply is trusted, because this node dialled the peer's known address. It lists the
   * directory ids of the peer and of the members that the peer has met. This node records the new ones, so that it can recognize those members when
   * they connect.
   */
  #onAnswered(from: NodeId, { directoryId, ofOthers }: KnownDirectories): Refusal | null {
    const refusal = this.#directories.refusalOf(from, directoryId);
    if (refusal !== null) return refusal;
    if (this.#directories.logId === null && (this.#senders.get(from)?.logId ?? null) !== null) this.#learn(ofOthers);
    const unmet = [...ofOthers, [from, directoryId] as const].filter(([id]) => !this.#directories.hasMet(id));
    const news = unmet.filter(([id, theirs]) => this.#directories.noteClaim(id, theirs));
    const members = this.#roster.isPeer(from) ? unmet.filter(([id]) => this.#roster.isPeer(id)) : [];
    if (members.length > 0) this.#meet(withoutStarts(members), () => {});
    for (const [id] of news) this.#links.get(id)?.greetAgain();
    return null;
  }

  /**
   * Overwrites the directory ids that this node remembers with those reported by another node, wherever they differ. Called only if the other node
   * has committed entries and this node has not, so the other node's record is more reliable.
   *
   * This node may have first met a member after that member lost its directory. Without the correction, the two could form a majority and start a
   * second log.
   */
  #learn(ofOthers: ReadonlyMap<NodeId, number>): void {
    const wrong = [...ofOthers].filter(([id, theirs]) => this.#directories.refusalOf(id, theirs) !== null);
    const before = wrong.map(([id]) => [id, this.#directories.idOf(id) ?? 0] as const);
    if (wrong.length > 0) this.#meet(withoutStarts(wrong), () => {});
    for (const [id, directoryId] of before) this.#partFrom(id, this.#directories.refusalOf(id, directoryId));
  }

  /** Refuses a previously accepted node and closes the connections to and from it. Does nothing if `refusal` is null. */
  #partFrom(id: NodeId, refusal: Refusal | null): void {
    if (refusal === null) return;
    this.#notices.notice(`refused ${refusal.who}`, refusal.code);
    this.#admitted.get(id)?.refuse(refusal);
    this.#links.get(id)?.stop();
    this.#links.delete(id);
    this.#keepLinks();
  }

  /** Turns an `unknown-node` refusal into the more precise `former-member` if the node used to be a member. */
  #explained(from: NodeId, refusal: Refusal): Refusal {
    if (refusal.code !== 'unknown-node' || !this.#directories.hasMet(from)) return refusal;
    return { code: 'former-member', who: `${shownName(from)}, which was removed from the members` };
  }

  #refuseUnknownNodes(): void {
    for (const [from, connection] of this.#admitted) {
      const refusal = this.#roster.refusalOf(from);
      if (refusal !== null) connection.refuse(this.#explained(from, refusal));
    }
    for (const from of this.#senders.keys()) {
      if (!this.#roster.remembers(from)) this.#senders.delete(from);
    }
  }

  /** Delivers a message unless it is a duplicate. Duplicates are reported only once per connection, because there may be thousands. */
  #onMessage({ number, message }: Frame & { kind: 'message' }, connection: InboundConnection): void {
    const from = present(connection.from, 'a node is heard once it has introduced itself');
    const sender = present(this.#senders.get(from), 'each admitted node is a sender');
    const id = messageId(from, sender.boot, number);
    assert(this.#events !== null, 'the transport is started');
    const window = isUrgent(message) ? sender.windows.urgent : sender.windows.ordered;
    if (window.take(number)) this.#events.received(from, message, id);
    else if (sender.repeatedOn !== connection) {
      sender.repeatedOn = connection;
      this.#events.noticed(`dropped ${id}, which was repeated or too late`, 'bad-message', 1);
    }
  }
}
