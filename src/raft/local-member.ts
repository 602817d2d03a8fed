import { asChaosError, ChaosError, type Outcome } from '../base/errors.ts';
import { nowMs, promised } from '../base/ports/clock.ts';
import type { TlsNetwork, TlsOptions } from '../base/ports/network.ts';
import { Certificates } from './certificates.ts';
import type { LeaderChange, StoredPosition } from './config.ts';
import type { CheckedConfig } from './config-checks.ts';
import { DatabaseCheck, readEventually } from './database-check.ts';
import type { Application } from './driver/application-queue.ts';
import { withDescriptorRetry } from './driver/descriptor-retry.ts';
import { DiskWatch } from './driver/disk-watch.ts';
import type { RaftDriver } from './driver/driver.ts';
import type { DriverEvents, DriverTrace } from './driver/driver-ports.ts';
import type { Place } from './driver/waiting-requests.ts';
import { type Exclusion, RaftError, stoppedError } from './errors.ts';
import { assembleMember, configuredMembers, differenceOfMembers, type RaftPorts } from './member.ts';
import { type MemberMetrics, Meter } from './metrics.ts';
import type { NoticeCode } from './notices.ts';
import { latestConfiguration } from './protocol/configuration.ts';
import type { Configuration, NodeId, Request } from './protocol/messages.ts';
import { leaderOf, type State } from './protocol/state.ts';
import { backUpState, type Recovery } from './recovery.ts';
import { leadershipOf, membershipOf } from './requests/goals.ts';
import { Requests } from './requests/requests.ts';
import type { RequestOptions } from './requests/retry.ts';
import { type RaftStatus, statusOf, successorOf } from './status.ts';
import type { PeerTransport } from './transport/peer-transport.ts';

/**
 * The part of a cluster member that excludes the application: the protocol, log, connections and timers. It runs either on the application's event
 * loop or in a separate thread.
 */
export interface MemberPort {
  /** Starts the node. Calls `begin`, which returns the application's stored position, just before reading the node's directory. */
  start(begin: () => StoredPosition): Promise<void>;
  /** Throws `stopped` if the node is not running. */
  running(): void;
  /** Sends a request to the leader. If there is no leader, retries until the request's timeout expires. See `retried` for the retry rules. */
  ask(request: Request, options: RequestOptions): Promise<Place>;
  /** Resolves once the application has received every message that was committed on any node before this call. */
  read(timeoutMs: number): Promise<Place>;
  /** Writes a backup to an empty or nonexistent directory. See `Raft.backup`. */
  backup(path: string, timeoutMs: number): Promise<Recovery>;
  transferLeadership(to: NodeId, timeoutMs: number): Promise<void>;
  changeMembership(members: Configuration, timeoutMs: number): Promise<void>;
  /** Returns the node's status, excluding the application's position. Throws `stopped` if the node is not running. */
  status(): Omit<RaftStatus, 'position'>;
  metrics(): MemberMetrics;
  /** Checks the certificates and switches to new ones, if any. See `Certificates.keep`. */
  keepCertificates(read: Outcome<TlsOptions>): void;
  stop(handOver: boolean): Promise<void>;
}

/** The events, other than messages, that a member reports to its application. */
export interface MemberEvents {
  noticed(what: string, code: NoticeCode, count: number): void;
  leaderChanged(change: LeaderChange): void;
  /** Called when the entries up to `index` have been dropped from the log. */
  dropped(index: number): void;
  /** Called when the node has stopped, or could not start. No more messages will be delivered. */
  ended(error: RaftError): void;
  /** Called after `ended` if the node stopped because of a failure. */
  failed(error: ChaosError): void;
}

export interface MemberWorld {
  readonly ports: RaftPorts;
  readonly directory: string;
  /** The network in `ports` if it uses TLS with the configured certificates, otherwise null. */
  readonly secured: TlsNetwork | null;
}

/** A member whose protocol runs on the application's event loop. */
export class LocalMember implements MemberPort {
  readonly #settings: CheckedConfig;
  readonly #ports: RaftPorts;
  readonly #directory: string;
  readonly #application: Application;
  readonly #events: MemberEvents;
  readonly #diskWatch: DiskWatch;
  readonly #meter = new Meter();
  readonly #requests: Requests;
  readonly #certificates: Certificates | null;
  #database: DatabaseCheck | null = null;
  #driver: RaftDriver | null = null;
  #transport: PeerTransport | null = null;
  #boot = 0;
  /** The reason the other members gave for rejecting this node. Reset to null once a leader contacts this node. */
  #exclusion: Exclusion | null = null;
  #starting: Promise<void> | null = null;
  /** The promise that `stop` awaits while in-flight requests drain. Null until `stop` is called. Once it is set, the node accepts no new requests. */
  #leaving: Promise<void> | null = null;
  /** Whether the node was stopped by its user or by a failure. */
  #stopped = false;
  /** The failure that stopped the node, or null if there was none. */
  #failure: ChaosError | null = null;

  constructor(
    settings: CheckedConfig,
    { ports, directory, secured }: MemberWorld,
    application: Application,
    events: MemberEvents,
  ) {
    this.#settings = settings;
    this.#directory = directory;
    this.#application = application;
    this.#events = events;
    const { clock, disk, network } = ports;
    this.#diskWatch = new DiskWatch(clock, disk, (what, code) => events.noticed(what, code, 1));
    const stopError = () => (this.#stopped ? stoppedError(this.#failure, true) : null);
    // The retries wrap the watch, so that waiting for a descriptor is not reported as a hanging disk.
    const retrying = withDescriptorRetry(clock, this.#diskWatch.disk, events.noticed, stopError);
    this.#ports = { ...ports, disk: retrying, network: this.#meter.counted(network) };
    const { tls } = settings;
    this.#certificates = tls && secured && new Certificates(clock, secured, tls, events.noticed);
    const state = () => this.#driver?.state ?? null;
    this.#requests = new Requests({
      ...{ clock, driver: () => this.#open(), state, exclusion: () => this.#exclusion },
      troubles: () => this.#transport?.troubles ?? [],
    });
  }

  async start(begin: () => StoredPosition): Promise<void> {
    if (this.#starting !== null || this.#stopped) throw startedTwice();
    this.#starting = this.#start(begin);
    try {
      await this.#starting;
    } catch (error) {
      this.#end(asChaosError(error, 'start'));
      throw error;
    }
  }

  async #start(begin: () => StoredPosition): Promise<void> {
    const { clock } = this.#ports;
    const database = new DatabaseCheck(clock, begin());
    this.#database = database;
    const { driver, boot, founders, transport } = await assembleMember(
      this.#settings,
      this.#directory,
      this.#ports,
      database.guard(this.#application),
      (boot) => this.#driverEvents(this.#ports.trace?.(boot)),
    );
    this.#driver = driver;
    this.#transport = transport;
    this.#boot = boot;
    if (!this.#stopped) {
      await promised<void>(clock, (done) => driver.start(done));
      const { state } = driver;
      const difference =
        state === null
          ? null
          : differenceOfMembers(configuredMembers(this.#settings), founders, latestConfiguration(state));
      if (difference !== null) this.#events.noticed(difference, 'other-members', 1);
      // A database that is ahead must stop the node even if the application never reads.
      if (!database.hasPassed) void readEventually(clock, () => this.read(this.#settings.requestTimeoutMs));
      return;
    }
    await promised<void>(clock, (done) => driver.stop(done));
    throw stoppedError(null, true);
  }

  ask(request: Request, options: RequestOptions): Promise<Place> {
    const database = this.#database;
    const mustWait = request.type === 'broadcast' && database?.hasPassed === false;
    return mustWait ? this.#askAfterCheck(database, request, options) : this.#requests.ask(request, options);
  }

  /** Messages sent before the check could let the cluster catch up with a database that is ahead, and would then be skipped. */
  async #askAfterCheck(database: DatabaseCheck, request: Request, options: RequestOptions): Promise<Place> {
    const { clock } = this.#ports;
    const endMs = nowMs(clock) + options.timeoutMs;
    await database.passed(this.read(options.timeoutMs)).catch(({ code, message, remedy, cause }: RaftError) => {
      // The error is definite, because the message has not been sent.
      throw new RaftError(code, message, true, { remedy, cause });
    });
    return await this.#requests.ask(request, { ...options, timeoutMs: Math.max(0, endMs - nowMs(clock)) });
  }

  read(timeoutMs: number): Promise<Place> {
    return this.#requests.read(timeoutMs);
  }

  async backup(path: string, timeoutMs: number): Promise<Recovery> {
    await this.read(timeoutMs);
    return await backUpState(this.#ports, { from: this.#directory, path }, this.#settings.clusterId, {
      state: () => this.#state(),
      snapshotPieces: (index) => this.#running().snapshotPieces(index),
    });
  }

  async transferLeadership(to: NodeId, timeoutMs: number): Promise<void> {
    this.#open();
    const goal = leadershipOf(to);
    const request = { type: 'transfer-leadership', to } as const;
    // A retry would start another transfer, and each one holds writes back for an election timeout.
    const ask = () => this.#requests.askFor(goal, request, { timeoutMs, isIdempotent: false });
    await this.#requests.reach(goal, timeoutMs, ask);
  }

  async changeMembership(members: Configuration, timeoutMs: number): Promise<void> {
    this.#open();
    const goal = membershipOf(members);
    const request = { type: 'change-membership', members } as const;
    const ask = () => this.#requests.askFor(goal, request, { timeoutMs, isIdempotent: false });
    await this.#requests.reach(goal, timeoutMs, ask);
  }

  status(): Omit<RaftStatus, 'position'> {
    return statusOf(this.#state(), {
      boot: this.#boot,
      logId: this.#transport?.logId ?? null,
      isRemoved: this.#exclusion === 'removed',
      hangingDisk: this.#diskWatch.hanging,
      clientAddressOf: (member) => this.#transport?.clientAddressOf(member) ?? null,
    });
  }

  metrics(): MemberMetrics {
    const driver = this.#driver;
    const state = driver?.state ?? null;
    return this.#meter.metrics({
      isUp: state !== null && !this.#stopped,
      state,
      disk: this.#diskWatch,
      snapshots: driver?.snapshotTimes ?? null,
    });
  }

  keepCertificates(read: Outcome<TlsOptions>): void {
    this.#certificates?.keep(read);
  }

  async stop(handOver: boolean): Promise<void> {
    if (handOver && !this.#stopped && (this.#driver?.state ?? null) !== null) {
      this.#leaving ??= this.#leave();
      await this.#leaving;
    }
    this.#end(null);
    await this.#diskWatch.unlessHanging(this.#close());
  }

  async #close(): Promise<void> {
    const driver = this.#driver;
    if (driver !== null) await promised<void>(this.#ports.clock, (done) => driver.stop(done));
    // There is no driver to stop yet, so wait for any `start` call in progress. That call sees that the node was stopped and unlocks the directory.
    // Its error goes to its own caller, so ignore it here.
    else await this.#starting?.catch(() => {});
  }

  async #leave(): Promise<void> {
    const [, longestMs] = this.#settings.timing.electionTimeoutMs;
    await this.#requests.finish(longestMs);
    await this.handOver();
  }

  /** If this node is the leader, transfers leadership to the most up-to-date follower. Resolves when the transfer has succeeded or failed. */
  async handOver(): Promise<void> {
    const driver = this.#driver;
    const [, longestMs] = this.#settings.timing.electionTimeoutMs;
    // A node that has not started, or has stopped because of a failure, has no leadership to transfer.
    if ((driver?.state ?? null) === null || driver === null || this.#stopped) return;
    const to = successorOf(this.status().followers ?? []);
    if (to === null) return;
    const request = { type: 'transfer-leadership', to } as const;
    const ask = () => promised<Place>(this.#ports.clock, (done) => driver.request(request, longestMs, done));
    // A failed transfer can be ignored, because the other nodes will elect a leader after an election timeout.
    await this.#requests.reach(leadershipOf(to), longestMs, ask).catch(() => {});
  }

  /** Marks the node as stopped and fails its pending requests. `failure` is the cause, or null if the user requested the stop. */
  #end(failure: ChaosError | null): void {
    if (!this.#stopped) this.#failure = failure;
    this.#stopped = true;
    this.#events.ended(stoppedError(this.#failure, true));
    // The error is not marked as `definite`, because a requested change may still happen.
    this.#requests.end(stoppedError(this.#failure, false));
  }

  running(): void {
    this.#running();
  }

  /** Returns the driver for a new request. Throws `stopped` if the node no longer accepts requests. */
  #open(): RaftDriver {
    if (this.#leaving !== null) throw new RaftError('stopped', 'the node is being stopped', true);
    return this.#running();
  }

  #state(): State {
    const { state } = this.#running();
    if (state === null) throw notStarted();
    return state;
  }

  #running(): RaftDriver {
    if (this.#stopped) throw stoppedError(this.#failure, true);
    if (this.#driver === null) throw notStarted();
    return this.#driver;
  }

  #driverEvents(trace: DriverTrace | undefined): DriverEvents {
    return {
      noticed: (what, code, count) => {
        if (code === 'removed' || code === 'old-directory') {
          this.#exclusion = code;
          // The other members reject this node, so fail its pending requests now rather than wait for a leader that will never respond.
          this.#requests.retryNow();
        }
        this.#events.noticed(what, code, count);
      },
      failed: (error) => {
        this.#end(error);
        this.#events.failed(error);
      },
      trace: {
        stepped: (before, after, events, effects) => {
          if (before.logStart !== after.logStart) this.#events.dropped(after.logStart.index);
          this.#meter.stepped(before, after);
          // A message from a leader proves that this node is a member.
          if (after.heardMs !== null && after.heardMs !== before.heardMs) this.#exclusion = null;
          this.#requests.stepped(before, after);
          if (hasOtherLeader(before, after)) this.#events.leaderChanged({ term: after.term, leader: leaderOf(after) });
          trace?.stepped(before, after, events, effects);
          this.#database?.stepped(after, events, effects, this.#transport?.logId ?? null);
        },
        message: (event, from, to, message, id) => {
          this.#meter.message(event);
          trace?.message(event, from, to, message, id);
        },
      },
    };
  }
}

export function startedTwice(): ChaosError {
  return new ChaosError('bad-config', 'a Raft object can be started only once', {
    remedy: 'Create a new one to start the node again.',
  });
}

export function notStarted(): RaftError {
  return new RaftError('stopped', 'the node has not started yet: await `start` first', true);
}

/** Whether the known leader has changed, or the same node is now leader in a later term. */
function hasOtherLeader(before: State, after: State): boolean {
  const leader = leaderOf(after);
  return leader !== leaderOf(before) || (leader !== null && after.term !== before.term);
}
