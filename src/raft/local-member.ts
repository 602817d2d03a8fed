import { asChaosError, ChaosError, type Outcome } from '../base/errors.ts';
import { nowMs, toPromise } from '../base/ports/clock.ts';
import type { TlsNetwork, TlsOptions } from '../base/ports/network.ts';
import { Certificates } from './certificates.ts';
import type { LeaderChange, StoredPosition } from './config.ts';
import type { ResolvedRaftConfig } from './config-validation.ts';
import type { Application } from './driver/application-queue.ts';
import { withDescriptorRetry } from './driver/descriptor-retry.ts';
import { DiskWatchdog } from './driver/disk-watchdog.ts';
import type { RaftDriver } from './driver/driver.ts';
import type { DriverEvents, DriverTrace } from './driver/driver-ports.ts';
import type { LogPosition } from './driver/pending-calls.ts';
import { type ExclusionReason, RaftError, stoppedError } from './errors.ts';
import { assembleMember, configuredMembers, describePeersMismatch, type RaftPorts } from './member.ts';
import { type MemberMetrics, MetricsCollector } from './metrics.ts';
import type { NoticeCode } from './notices.ts';
import { latestConfiguration } from './protocol/configuration.ts';
import type { Configuration, NodeId, Request } from './protocol/messages.ts';
import { leaderOf, type State } from './protocol/state.ts';
import { backUpState, type Recovery } from './recovery.ts';
import { leaderCondition, membershipCondition } from './requests/goals.ts';
import { RequestRunner } from './requests/requests.ts';
import type { RequestOptions } from './requests/retry.ts';
import { pickTransferTarget, type RaftStatus, statusOf } from './status.ts';
import { readWithRetries, StoredPositionCheck } from './stored-position-check.ts';
import type { PeerTransport } from './transport/peer-transport.ts';

/** The events, other than messages, that a member reports to its application. */
export interface MemberEvents {
  onNotice(message: string, code: NoticeCode, count: number): void;
  onLeaderChange(change: LeaderChange): void;
  /** Called when the entries up to `index` have been dropped from the log. */
  onCompacted(index: number): void;
  /** Called when the node has stopped, or could not start. No more messages will be delivered. */
  onStopped(error: RaftError): void;
  /** Called after `onStopped` if the node stopped because of a failure. */
  onFailure(error: ChaosError): void;
}

export interface MemberEnvironment {
  readonly ports: RaftPorts;
  readonly directory: string;
  /** The node's network if it uses TLS with the configured certificates, otherwise null. */
  readonly tlsNetwork: TlsNetwork | null;
}

/** A member whose protocol runs on the application's event loop. */
export class LocalMember {
  readonly #settings: ResolvedRaftConfig;
  readonly #ports: RaftPorts;
  readonly #directory: string;
  readonly #application: Application;
  readonly #events: MemberEvents;
  readonly #diskWatchdog: DiskWatchdog;
  readonly #metrics = new MetricsCollector();
  readonly #requests: RequestRunner;
  readonly #certificates: Certificates | null;
  #positionCheck: StoredPositionCheck | null = null;
  #driver: RaftDriver | null = null;
  #transport: PeerTransport | null = null;
  #boot = 0;
  /**
   * The reason the other members gave for rejecting this node. Reset to null once a leader contacts
   * this node.
   */
  #exclusion: ExclusionReason | null = null;
  #starting: Promise<void> | null = null;
  /**
   * The promise that `stop` awaits while in-flight requests drain. Null until `stop` is called.
   * Once it is set, the node accepts no new requests.
   */
  #draining: Promise<void> | null = null;
  /** Whether the node was stopped by its user or by a failure. */
  #stopped = false;
  /** The failure that stopped the node, or null if there was none. */
  #failure: ChaosError | null = null;

  constructor(
    settings: ResolvedRaftConfig,
    { ports, directory, tlsNetwork }: MemberEnvironment,
    application: Application,
    events: MemberEvents,
  ) {
    this.#settings = settings;
    this.#directory = directory;
    this.#application = application;
    this.#events = events;
    const { clock, disk, network } = ports;
    this.#diskWatchdog = new DiskWatchdog(clock, disk, (message, code) => events.onNotice(message, code, 1));
    const stopError = () => (this.#stopped ? stoppedError(this.#failure, true) : null);
    // Retry outside the disk watchdog, so that waiting for a free file descriptor is not reported
    // as a hung disk.
    const retryingDisk = withDescriptorRetry(clock, this.#diskWatchdog.disk, events.onNotice, stopError);
    this.#ports = { ...ports, disk: retryingDisk, network: this.#metrics.instrumentNetwork(network) };
    const { tls } = settings;
    this.#certificates = tls && tlsNetwork && new Certificates(clock, tlsNetwork, tls, events.onNotice);
    const state = () => this.#driver?.state ?? null;
    this.#requests = new RequestRunner({
      clock,
      driver: () => this.#driverForRequest(),
      state,
      exclusion: () => this.#exclusion,
      connectionProblems: () => this.#transport?.connectionProblems ?? [],
    });
  }

  async start(loadStoredPosition: () => StoredPosition): Promise<void> {
    if (this.#starting !== null || this.#stopped) {
      throw alreadyStartedError();
    }
    this.#starting = this.#start(loadStoredPosition);
    try {
      await this.#starting;
    } catch (error) {
      this.#markStopped(asChaosError(error, 'start'));
      throw error;
    }
  }

  async #start(loadStoredPosition: () => StoredPosition): Promise<void> {
    const { clock } = this.#ports;
    const positionCheck = new StoredPositionCheck(clock, loadStoredPosition());
    this.#positionCheck = positionCheck;
    const { driver, boot, initialMembers, transport } = await assembleMember(
      this.#settings,
      this.#directory,
      this.#ports,
      positionCheck.guard(this.#application),
      (boot) => this.#driverEvents(this.#ports.trace?.(boot)),
    );
    this.#driver = driver;
    this.#transport = transport;
    this.#boot = boot;
    if (!this.#stopped) {
      await toPromise<void>(clock, (done) => driver.start(done));
      const { state } = driver;
      const difference =
        state === null
          ? null
          : describePeersMismatch(configuredMembers(this.#settings), initialMembers, latestConfiguration(state));
      if (difference !== null) {
        this.#events.onNotice(difference, 'peers-mismatch', 1);
      }
      // Issue a read now, so that the node stops if the application's database is ahead of the
      // cluster, even if the application never reads.
      if (!positionCheck.hasPassed) {
        void readWithRetries(clock, () => this.read(this.#settings.requestTimeoutMs));
      }
      return;
    }
    await toPromise<void>(clock, (done) => driver.stop(done));
    throw stoppedError(null, true);
  }

  submit(request: Request, options: RequestOptions): Promise<LogPosition> {
    const positionCheck = this.#positionCheck;
    const mustWait = request.type === 'broadcast' && positionCheck?.hasPassed === false;
    return mustWait ? this.#submitAfterCheck(positionCheck, request, options) : this.#requests.submit(request, options);
  }

  /**
   * Submits a request once the application's database is known not to be ahead of the cluster. If
   * it were, it would silently skip the message.
   */
  async #submitAfterCheck(
    positionCheck: StoredPositionCheck,
    request: Request,
    options: RequestOptions,
  ): Promise<LogPosition> {
    const { clock } = this.#ports;
    const deadlineMs = nowMs(clock) + options.timeoutMs;
    await positionCheck
      .waitUntilPassed(this.read(options.timeoutMs))
      .catch(({ code, message, remedy, cause }: RaftError) => {
        // The error is definite, because the message has not been sent.
        throw new RaftError(code, message, true, { remedy, cause });
      });
    return await this.#requests.submit(request, { ...options, timeoutMs: Math.max(0, deadlineMs - nowMs(clock)) });
  }

  read(timeoutMs: number): Promise<LogPosition> {
    return this.#requests.read(timeoutMs);
  }

  async backup(path: string, timeoutMs: number): Promise<Recovery> {
    await this.read(timeoutMs);
    return await backUpState(this.#ports, { from: this.#directory, path }, this.#settings.clusterId, {
      state: () => this.#state(),
      readSnapshotChunks: (index) => this.#runningDriver().readSnapshotChunks(index),
    });
  }

  async transferLeadership(to: NodeId, timeoutMs: number): Promise<void> {
    this.#driverForRequest();
    const condition = leaderCondition(to);
    const request = { type: 'transfer-leadership', to } as const;
    // Do not retry: that would start another leadership transfer, and each one blocks writes for up
    // to an election timeout.
    const submit = () => this.#requests.submitChange(condition, request, { timeoutMs, isIdempotent: false });
    await this.#requests.submitAndAwait(condition, timeoutMs, submit);
  }

  async changeMembership(members: Configuration, timeoutMs: number): Promise<void> {
    this.#driverForRequest();
    const condition = membershipCondition(members);
    const request = { type: 'change-membership', members } as const;
    const submit = () => this.#requests.submitChange(condition, request, { timeoutMs, isIdempotent: false });
    await this.#requests.submitAndAwait(condition, timeoutMs, submit);
  }

  status(): Omit<RaftStatus, 'position'> {
    return statusOf(this.#state(), {
      boot: this.#boot,
      logId: this.#transport?.logId ?? null,
      isRemoved: this.#exclusion === 'removed',
      stalledDiskCall: this.#diskWatchdog.stalledCall,
      clientAddressOf: (member) => this.#transport?.clientAddressOf(member) ?? null,
    });
  }

  metrics(): MemberMetrics {
    const driver = this.#driver;
    const state = driver?.state ?? null;
    return this.#metrics.collect({
      isUp: state !== null && !this.#stopped,
      state,
      disk: this.#diskWatchdog,
      snapshots: driver?.snapshotTimes ?? null,
    });
  }

  reloadCertificates(loaded: Outcome<TlsOptions>): void {
    this.#certificates?.reload(loaded);
  }

  async stop(graceful: boolean): Promise<void> {
    if (graceful && !this.#stopped && (this.#driver?.state ?? null) !== null) {
      this.#draining ??= this.#drain();
      await this.#draining;
    }
    this.#markStopped(null);
    await this.#diskWatchdog.rejectIfStalled(this.#close());
  }

  async #close(): Promise<void> {
    const driver = this.#driver;
    if (driver !== null) {
      await toPromise<void>(this.#ports.clock, (done) => driver.stop(done));
    }
    // There is no driver to stop yet, so wait for any `start` call in progress. That call sees that
    // the node was stopped and unlocks the directory. Its error goes to its own caller, so ignore
    // it here.
    else {
      await this.#starting?.catch(() => {});
    }
  }

  async #drain(): Promise<void> {
    const [, maxElectionMs] = this.#settings.timing.electionTimeoutMs;
    await this.#requests.drain(maxElectionMs);
    await this.stepDown();
  }

  /**
   * If this node is the leader, transfers leadership to the most up-to-date follower. Resolves when
   * the transfer has succeeded or failed.
   */
  async stepDown(): Promise<void> {
    const driver = this.#driver;
    const [, maxElectionMs] = this.#settings.timing.electionTimeoutMs;
    // A node that has not started, or has stopped because of a failure, has no leadership to
    // transfer.
    if ((driver?.state ?? null) === null || driver === null || this.#stopped) {
      return;
    }
    const to = pickTransferTarget(this.status().followers ?? []);
    if (to === null) {
      return;
    }
    const request = { type: 'transfer-leadership', to } as const;
    const submit = () =>
      toPromise<LogPosition>(this.#ports.clock, (done) => driver.request(request, maxElectionMs, done));
    // A failed transfer can be ignored, because the other nodes will elect a leader after an
    // election timeout.
    await this.#requests.submitAndAwait(leaderCondition(to), maxElectionMs, submit).catch(() => {});
  }

  /**
   * Marks the node as stopped and fails its pending requests. `failure` is the cause, or null if
   * the user requested the stop.
   */
  #markStopped(failure: ChaosError | null): void {
    if (!this.#stopped) {
      this.#failure = failure;
    }
    this.#stopped = true;
    this.#events.onStopped(stoppedError(this.#failure, true));
    // The error is not marked as `definite`, because a requested change may still happen.
    this.#requests.end(stoppedError(this.#failure, false));
  }

  assertRunning(): void {
    this.#runningDriver();
  }

  /**
   * Returns the driver for a new request. Throws `stopped` if the node no longer accepts requests.
   */
  #driverForRequest(): RaftDriver {
    if (this.#draining !== null) {
      throw new RaftError('stopped', 'the node is shutting down', true);
    }
    return this.#runningDriver();
  }

  #state(): State {
    const { state } = this.#runningDriver();
    if (state === null) {
      throw notStartedError();
    }
    return state;
  }

  #runningDriver(): RaftDriver {
    if (this.#stopped) {
      throw stoppedError(this.#failure, true);
    }
    if (this.#driver === null) {
      throw notStartedError();
    }
    return this.#driver;
  }

  #driverEvents(trace: DriverTrace | undefined): DriverEvents {
    return {
      onNotice: (message, code, count) => {
        if (code === 'removed' || code === 'stale-directory') {
          this.#exclusion = code;
          // The other members reject this node, so fail its pending requests now rather than wait
          // for a leader that will never respond.
          this.#requests.retryNow();
        }
        this.#events.onNotice(message, code, count);
      },
      onFailure: (error) => {
        this.#markStopped(error);
        this.#events.onFailure(error);
      },
      trace: {
        onStep: (before, after, events, effects) => {
          if (before.logStart !== after.logStart) {
            this.#events.onCompacted(after.logStart.index);
          }
          this.#metrics.onStep(before, after);
          // A message from a leader proves that this node is a member.
          if (after.lastContactMs !== null && after.lastContactMs !== before.lastContactMs) {
            this.#exclusion = null;
          }
          this.#requests.onStep(before, after);
          if (hasLeaderChanged(before, after)) {
            this.#events.onLeaderChange({ term: after.term, leader: leaderOf(after) });
          }
          trace?.onStep(before, after, events, effects);
          this.#positionCheck?.onStep(after, events, effects, this.#transport?.logId ?? null);
        },
        onMessage: (event, from, to, message, id) => {
          this.#metrics.onMessage(event);
          trace?.onMessage(event, from, to, message, id);
        },
      },
    };
  }
}

export function alreadyStartedError(): ChaosError {
  return new ChaosError('bad-config', 'a Raft object can be started only once', {
    remedy: 'Create a new instance to restart the node.',
  });
}

export function notStartedError(): RaftError {
  return new RaftError('stopped', 'the node has not started yet: await `start` first', true);
}

/** Whether the known leader has changed, or the same node is now leader in a later term. */
function hasLeaderChanged(before: State, after: State): boolean {
  const leader = leaderOf(after);
  return leader !== leaderOf(before) || (leader !== null && after.term !== before.term);
}
