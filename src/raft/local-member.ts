// Implements the life cycle of a node for the public class `Raft`. A node never returns to an
// earlier phase:
//
//   new -> starting -> running -> draining -> stopped
//
// A *draining* node refuses new requests, waits for the pending ones, and gives up its leadership.
// Only a graceful stop drains; a failure or an immediate stop goes straight to `stopped`. This file
// also reports each protocol step to the parts that react to it, such as the pending requests, the
// metrics and the user's callbacks.

import { bindContext } from '../base/bind-context.ts';
import { asChaosError, ChaosError, errorCode } from '../base/errors.ts';
import { nowMs, toPromise } from '../base/ports/clock.ts';
import { formatAddress } from '../base/ports/network.ts';
import { timeScaleOf } from '../base/time-scale.ts';
import { isPromiseLike } from './awaitable.ts';
import { wrapCallbacks } from './callbacks.ts';
import { Certificates } from './certificates.ts';
import type { ChangeOptions, LeaderChange, RaftConfig } from './config.ts';
import { loadTls, type ResolvedRaftConfig } from './config-validation.ts';
import { createDescriptorRetry } from './driver/descriptor-retry.ts';
import { DiskWatchdog } from './driver/disk-watchdog.ts';
import type { RaftDriver } from './driver/driver.ts';
import type { DriverEvents, DriverTrace } from './driver/driver-ports.ts';
import { LeaderTaskRunner } from './driver/leadership.ts';
import type { LogPosition } from './driver/pending-calls.ts';
import type { Environment } from './environment.ts';
import { type ExclusionReason, RaftError, stillRunningError, stoppedError, throwIfAborted } from './errors.ts';
import type { LocalApplication } from './local-application.ts';
import {
  assembleMember,
  configuredMembers,
  defaultMemoryLimitBytes,
  describePeersMismatch,
  type RaftPorts,
} from './member.ts';
import { MetricsCollector, type RaftMetrics } from './metrics.ts';
import { latestConfiguration } from './protocol/configuration.ts';
import type { Event } from './protocol/events.ts';
import type { Member, NodeId, Request } from './protocol/messages.ts';
import { canServe } from './protocol/replication.ts';
import { detectedRollbacks } from './protocol/rollback.ts';
import { leaderOf, type State } from './protocol/state.ts';
import { backUpState, type Recovery } from './recovery.ts';
import { Admission } from './requests/admission.ts';
import { type ClusterCondition, leaderCondition } from './requests/goals.ts';
import { changeMembers, type MembershipPlan } from './requests/membership.ts';
import { RequestRunner } from './requests/requests.ts';
import type { RequestOptions } from './requests/retry.ts';
import { Waiters } from './requests/waiters.ts';
import type { StoredPosition } from './state-machine.ts';
import { pickTransferTarget, type RaftStatus, statusOf } from './status.ts';
import { readWithRetries, StoredPositionCheck } from './stored-position-check.ts';
import type { PeerTransport } from './transport/peer-transport.ts';

/** A leader transfers its leadership once it has been unable to store entries for this long. */
const maxStuckMs = 5000;

const accessNames = {
  apply: '`apply`',
  read: 'a query of `read`',
  snapshot: '`snapshot`',
  stream: "a snapshot's iterator",
  restore: '`restore`',
};

/** The parts of a node that `Raft` creates, because it uses them too. */
interface MemberParts {
  readonly settings: ResolvedRaftConfig;
  readonly environment: Environment;
  readonly application: LocalApplication<unknown>;
}

/** Starts and stops a node, and admits requests only while it is running. */
export class LocalMember {
  /** Resolves once `start` has succeeded, if ever. */
  readonly started: Promise<void>;
  readonly leaderTasks: LeaderTaskRunner;
  readonly admission: Admission;
  #onStarted = (): void => {};
  readonly #settings: ResolvedRaftConfig;
  readonly #ports: RaftPorts;
  /** Backups bypass the disk watchdog, because their destination is not this node's disk. */
  readonly #backupPorts: RaftPorts;
  readonly #directory: string;
  readonly #application: LocalApplication<unknown>;
  readonly #callbacks: ReturnType<typeof wrapCallbacks>;
  readonly #tlsSource: RaftConfig['tls'];
  /** Whether other machines may be able to connect without authentication. */
  readonly #isExposed: boolean;
  readonly #diskWatchdog: DiskWatchdog;
  readonly #metrics: MetricsCollector;
  readonly #snapshotWaiters: Waiters;
  readonly #requests: RequestRunner;
  readonly #certificates: Certificates | null;
  /**
   * An application with its own database reports at startup how many messages that database holds,
   * and those messages are not delivered again. This object verifies that the cluster has committed
   * that many. Otherwise the database is *ahead of the cluster*, and may belong to another cluster.
   */
  #positionCheck: StoredPositionCheck | null = null;
  #driver: RaftDriver | null = null;
  #transport: PeerTransport | null = null;
  /** How many times the node has been started, including this time. */
  #boot = 0;
  #stuckSinceMs: number | null = null;
  /**
   * The reason the other members gave for rejecting this node. Reset to null once a leader contacts
   * this node.
   */
  #exclusion: ExclusionReason | null = null;
  #isNew = true;
  /** The part of `start` that uses the directory. */
  #starting: Promise<void> | null = null;
  /** Whether a graceful stop has begun to refuse new requests. */
  #isDraining = false;
  #isDrained = false;
  #runningBackups = 0;
  readonly #stopWaiters: Waiters;
  /** Whether the node was stopped by its user or by a failure. */
  #stopped = false;
  /** The failure that stopped the node, or null if there was none. */
  #failure: ChaosError | null = null;

  constructor(config: RaftConfig, { settings, environment, application }: MemberParts) {
    const { ports, tlsNetwork } = environment;
    const { clock, disk, network } = ports;
    this.started = clock.promise((resolve) => {
      this.#onStarted = resolve;
    });
    this.#settings = settings;
    this.#directory = environment.resolvePath(settings.path);
    this.#application = application;
    application.readLogId = () => this.#transport?.logId ?? null;
    this.#stopWaiters = new Waiters(clock);
    this.#metrics = new MetricsCollector(clock);
    this.#snapshotWaiters = new Waiters(clock);
    this.#callbacks = wrapCallbacks(config, clock);
    const { onNotice } = this.#callbacks;
    this.leaderTasks = new LeaderTaskRunner(clock, settings, {
      onEnded: () => this.#stopWaiters.check(),
      onFailed: this.#callbacks.onJobFailed,
      commitIndex: () => this.#driver?.state?.commitIndex ?? 0,
      planHandover: (index) => this.#planJobHandover(index),
    });

    this.#diskWatchdog = new DiskWatchdog(clock, disk, (message, code) => onNotice(message, code, 1));
    const stopError = () => (this.#stopped ? stoppedError(this.#failure, true) : null);
    // Retry outside the disk watchdog, so that waiting for a free file descriptor is not reported
    // as a hung disk.
    const withRetry = createDescriptorRetry(clock, onNotice);
    const retryingDisk = withRetry(this.#diskWatchdog.disk, stopError);
    this.#ports = { ...ports, disk: retryingDisk, network: this.#metrics.instrumentNetwork(network) };
    // A graceful stop waits for backups, but the descriptors may be freed only after that stop.
    const backupError = () => stopError() ?? (this.#isDraining ? stoppedError(null, true) : null);
    this.#backupPorts = { ...ports, disk: withRetry(disk, backupError) };

    const { tls } = settings;
    this.#tlsSource = typeof config.tls === 'function' ? bindContext(config.tls) : config.tls;
    this.#isExposed = environment.isExposed;
    this.#certificates = tls && tlsNetwork && new Certificates(clock, tlsNetwork, tls, onNotice);

    const committed = () => Math.max(this.#driver?.state?.applied.position ?? 0, this.#requests.committedPosition);
    this.admission = new Admission({
      clock,
      maxPendingBytes: defaultMemoryLimitBytes,
      application,
      backlog: () => committed() - application.position,
      backlogMs: () => this.#driver?.applyWaitMs ?? 0,
    });
    application.onProgress = () => this.admission.update();
    this.#requests = new RequestRunner({
      clock,
      admission: this.admission,
      position: () => application.position,
      timeScale: timeScaleOf(settings.timing.electionTimeoutMs[0]),
      driver: (precedesStop) => (precedesStop ? this.#runningDriver() : this.#driverForRequest()),
      state: () => this.#driver?.state ?? null,
      exclusion: () => this.#exclusion,
      connectionProblems: () =>
        [this.#driver?.formationObstacle ?? [], this.#transport?.connectionProblems ?? []].flat(),
    });
  }

  async start(): Promise<void> {
    if (!this.#isNew || this.#stopped) {
      throw new ChaosError('bad-config', 'a Raft object can be started only once', {
        remedy: 'Create a new instance to restart the node.',
      });
    }
    this.#isNew = false;
    try {
      const loading = this.#application.loadStoredPosition();
      const stored = isPromiseLike(loading)
        ? await Promise.resolve(loading).finally(() => this.#throwIfStopped())
        : loading;
      this.#starting = this.#startDriver(stored);
      await this.#starting;
      this.#onStarted();
    } catch (error) {
      this.#markStopped(asChaosError(error, 'start'));
      throw error;
    }
  }

  async #startDriver(stored: StoredPosition | null): Promise<void> {
    this.#throwIfStopped();
    const { clock } = this.#ports;
    const positionCheck = new StoredPositionCheck(clock, stored ?? { position: 0, logId: null });
    this.#positionCheck = positionCheck;
    const tlsSource = this.#tlsSource;
    if (tlsSource !== undefined) {
      this.#certificates?.startReloading(() => loadTls(tlsSource));
    }

    const { driver, boot, initialMembers, transport } = await assembleMember(this.#settings, {
      directory: this.#directory,
      ports: this.#ports,
      application: positionCheck.guard(this.#application),
      onFirstStart: () => positionCheck.onFirstStart(),
      createEvents: (boot) => this.#driverEvents(this.#ports.trace?.(boot)),
    });
    this.#driver = driver;
    this.#transport = transport;
    this.#boot = boot;

    // If `stop` was called meanwhile, it found no driver, so the directory is unlocked here.
    if (this.#stopped) {
      await toPromise<void>(clock, (done) => driver.stop(done));
      throw stoppedError(null, true);
    }
    await toPromise<void>(clock, (done) => driver.start(done));
    // The driver has delivered nothing yet. With a snapshot, it restores that first.
    if (stored === null && driver.state?.snapshot === null) {
      await toPromise<void>(clock, (done) => driver.stop(done));
      throw new ChaosError('state-machine-failed', 'the store is half restored, and this directory has no snapshot', {
        remedy: 'Use the directory of the node that began the restore. Or move the store aside, and keep it.',
      });
    }
    if (driver.state !== null) {
      const currentMembers = latestConfiguration(driver.state);
      const difference = describePeersMismatch(configuredMembers(this.#settings), initialMembers, currentMembers);
      if (difference !== null) {
        this.#callbacks.onNotice(difference, 'peers-mismatch', 1);
      }
    }
    if (this.#settings.assumeNew.length > 0 && transport.logId !== null) {
      const risk = 'with it, nodes that lose their directories can form a second cluster';
      this.#callbacks.onNotice(`the cluster has formed, so omit \`assumeNew\`: ${risk}`, 'already-formed', 1);
    }
    if (this.#isExposed) {
      const risk = `anyone who can reach ${formatAddress(this.#settings.listen)} can read and change the log`;
      this.#callbacks.onNotice(`${risk}: set \`secret\` or \`tls\` on all nodes`, 'unauthenticated', 1);
    }

    // Issue a read now, so that the node stops if the application's database is ahead of the
    // cluster, even if the application never reads.
    if (!positionCheck.hasPassed) {
      void readWithRetries(clock, () => this.read(this.#settings.requestTimeoutMs));
    }
  }

  /** Sends a request to the leader, and resolves once it is committed. */
  submit(request: Request, options: RequestOptions): Promise<LogPosition> {
    const positionCheck = this.#positionCheck;
    const mustWait = request.type === 'broadcast' && positionCheck?.hasPassed === false;
    return mustWait ? this.#submitAfterCheck(positionCheck, request, options) : this.#requests.submit(request, options);
  }

  /**
   * Submits a broadcast once the application's database is known not to be ahead of the cluster.
   * Otherwise the message could get a position that the database claims to hold already, and would
   * never be delivered to the application.
   */
  async #submitAfterCheck(
    positionCheck: StoredPositionCheck,
    request: Request,
    options: RequestOptions,
  ): Promise<LogPosition> {
    const { clock } = this.#ports;
    const deadlineMs = nowMs(clock) + options.timeoutMs;
    await positionCheck
      .waitUntilPassed(this.read(options.timeoutMs, options.signal))
      .catch(({ code, message, remedy, cause }: RaftError) => {
        // The error is definite, because the message has not been sent.
        throw new RaftError(code, message, true, { remedy, cause });
      });
    return await this.#requests.submit(request, { ...options, timeoutMs: Math.max(0, deadlineMs - nowMs(clock)) });
  }

  /** Resolves once the application has every message that was committed before this call. */
  read(timeoutMs: number, signal?: AbortSignal): Promise<LogPosition> {
    return this.#requests.read(timeoutMs, signal);
  }

  /**
   * Makes a graceful stop wait for a call that is more than one request to the leader, until the
   * returned function is called. Returns null if the node is already draining.
   */
  delayStop(): (() => void) | null {
    return this.#isDraining ? null : this.#requests.delayDrain();
  }

  async snapshot(timeoutMs: number, signal?: AbortSignal): Promise<number> {
    const { clock } = this.#ports;
    const deadlineMs = nowMs(clock) + timeoutMs;
    throwIfAborted(signal, true);
    const driver = this.#driverForRequest();
    // This waits for the position of a store that is ahead of the node.
    await this.#application.waitUntilApplied(0, timeoutMs, signal);

    const { commitIndex } = this.#state();
    driver.requestSnapshot(commitIndex);
    const poll = (): number | null => {
      if (this.#stopped) {
        throw stoppedError(this.#failure, false);
      }
      const { index, position } = this.#state().snapshot ?? { index: 0, position: 0 };
      return index >= commitIndex ? position : null;
    };
    const onTimeout = (): never => {
      throwIfAborted(signal, false);
      throw new RaftError('timeout', `the snapshot was not stored within ${timeoutMs} ms`, false, {
        remedy: 'The node goes on with it. To wait longer, pass `timeoutMs`.',
      });
    };
    return await this.#snapshotWaiters.until(poll, { timeoutMs: deadlineMs - nowMs(clock), signal, onTimeout });
  }

  async backup(path: string, timeoutMs: number, signal?: AbortSignal): Promise<Recovery> {
    this.#runningBackups++;
    try {
      await this.read(timeoutMs, signal);
      return await backUpState(this.#backupPorts, { from: this.#directory, path }, this.#settings.clusterId, {
        state: () => this.#state(),
        withSnapshot: (index, use) => this.#runningDriver().withSnapshot(index, use),
      });
    } catch (error) {
      throw errorCode(error) === 'closed' ? stoppedError(this.#failure, true) : error;
    } finally {
      this.#runningBackups--;
      this.#stopWaiters.check();
    }
  }

  /**
   * `named` is the node that the user asked to add or promote, if any. It must pass
   * `checkDirectory` even if it already has the requested role.
   */
  async changeMembers(plan: MembershipPlan, options: ChangeOptions, named?: NodeId): Promise<void> {
    const { timing, requestTimeoutMs } = this.#settings;
    const { timeoutMs = requestTimeoutMs, signal, force = false } = options;
    const timeScale = timeScaleOf(timing.electionTimeoutMs[0]);
    const deps = { clock: this.#ports.clock, timeScale, member: this, state: () => this.#state() };
    await changeMembers(deps, plan, { timeoutMs, signal, force }, named);
  }

  /**
   * Throws if `member` has the name of a current or former member, but a different data directory.
   * The other members would reject its connections, so it would never catch up. Also throws if a
   * former member does not respond, because its directory cannot be checked.
   */
  async checkDirectory(member: Member, isMember: boolean, timeoutMs: number, signal?: AbortSignal): Promise<void> {
    const [, maxElectionMs] = this.#settings.timing.electionTimeoutMs;
    const directory = await this.#transport?.checkDirectory(member, Math.min(timeoutMs, 4 * maxElectionMs), signal);
    throwIfAborted(signal, true);
    if (directory === 'silent' && !isMember) {
      const problem = `the former member ${member.id} does not respond at ${member.address}, so it was not added`;
      throw new RaftError('not-caught-up', problem, true, {
        remedy: 'Start it and retry. If it has lost its data directory, give it a new name.',
      });
    }
    if (directory === 'lost') {
      const problem = `${member.id} at ${member.address} has the name of a current or former member, but another data directory`;
      throw new RaftError('bad-membership', problem, true, {
        remedy: 'Start it with `join`, a new name and a new directory, and add that name. It may keep its address.',
      });
    }
  }

  /** Requests a leadership transfer or a membership change, and waits until `condition` holds. */
  async changeCluster(
    request: Request,
    condition: ClusterCondition,
    timeoutMs: number,
    signal?: AbortSignal,
  ): Promise<void> {
    // This throws if the node no longer accepts requests.
    this.#driverForRequest();
    // Do not resend a request that may have taken effect. That could start another leadership
    // transfer, and each one blocks writes for up to an election timeout.
    const submit = () => this.#requests.submitChange(condition, request, { timeoutMs, signal, isIdempotent: false });
    await this.#requests.submitAndAwait(condition, timeoutMs, submit, signal);
  }

  status(): RaftStatus {
    return statusOf(this.#state(), {
      boot: this.#boot,
      logId: this.#transport?.logId ?? null,
      isRemoved: this.#exclusion === 'removed',
      stalledDiskCall: this.#diskWatchdog.stalledCall,
      position: this.#application.position,
      isConnected: (member) => this.#transport?.isConnected(member) ?? false,
      clientAddressOf: (member) => this.#transport?.clientAddressOf(member) ?? null,
    });
  }

  metrics(): RaftMetrics {
    const driver = this.#driver;
    const state = driver?.state ?? null;
    return this.#metrics.collect({
      isUp: this.#isRunning(),
      state,
      followers: this.#isRunning() ? (this.status().followers ?? []) : [],
      disk: this.#diskWatchdog,
      snapshots: driver?.snapshotTimes ?? null,
      position: this.#application.position,
      applyWaitMs: driver?.applyWaitMs ?? 0,
      pending: this.admission.pending,
    });
  }

  /** Each call has its own deadline. The first one that passes shuts the node down. */
  async stop(graceful: boolean, timeoutMs: number, signal?: AbortSignal): Promise<void> {
    const { clock } = this.#ports;
    const { lock } = this.#application;
    const deadlineMs = nowMs(clock) + timeoutMs;
    const limit = () => ({ timeoutMs: deadlineMs - nowMs(clock), signal, onTimeout: () => false });
    const waitUntil = (holds: () => boolean) => this.#stopWaiters.until(() => holds() || null, limit());

    this.leaderTasks.end();
    if (graceful && this.#isRunning()) {
      const hasNoJob = () => this.leaderTasks.running === 0;
      // Without a job, nothing is awaited, so that a request right after this call is refused.
      if (hasNoJob() || (await waitUntil(hasNoJob))) {
        void this.#drain(deadlineMs - nowMs(clock));
        await waitUntil(() => this.#stopped || (this.#isDrained && this.#runningBackups === 0));
      }
    }

    this.#markStopped(null);
    // Even if the disk has failed, the caller will go on to close its store.
    const [closing] = await Promise.allSettled([
      this.#diskWatchdog.rejectIfStalled(this.#close()),
      lock.waitUntilIdle(limit()),
      waitUntil(() => this.leaderTasks.running + this.#runningBackups === 0),
    ]);
    if (closing.status === 'rejected') {
      throw closing.reason;
    }

    const running = [
      ...(this.leaderTasks.running > 0 ? ['a job of `whileLeading`'] : []),
      ...(this.#runningBackups > 0 ? ['a backup'] : []),
      ...lock.holders.map((access) => (this.#starting === null ? '`storedPosition`' : accessNames[access])),
    ];
    if (running.length > 0) {
      throw stillRunningError(running, timeoutMs, signal);
    }
    this.#callbacks.end();
  }

  async #close(): Promise<void> {
    const driver = this.#driver;
    if (driver !== null) {
      await toPromise<void>(this.#ports.clock, (done) => driver.stop(done));
    } else {
      // There is no driver to stop yet, so wait for any `start` call in progress. That call sees
      // that the node was stopped and unlocks the directory. Its error goes to its own caller.
      await this.#starting?.catch(() => {});
    }
  }

  async #drain(timeoutMs: number): Promise<void> {
    if (this.#isDraining) {
      return;
    }
    this.#isDraining = true;
    await this.#requests.drain(timeoutMs);
    await this.#stepDown({ acceptsLag: true });
    this.#isDrained = true;
    this.#stopWaiters.check();
  }

  /**
   * If this node is the leader, transfers leadership to the most up-to-date follower. Resolves when
   * the transfer has succeeded or failed. Unless `acceptsLag` is set, a follower qualifies only if
   * it has stored all committed entries and its application is not behind.
   */
  async #stepDown({ acceptsLag }: { readonly acceptsLag: boolean }): Promise<void> {
    // A node that has not started, or has stopped because of a failure, has no leadership to
    // transfer.
    if (!this.#isRunning()) {
      return;
    }
    // Prefer connected followers. A follower that has just crashed still counts as active, but its
    // connection may already have closed.
    const state = this.#state();
    const followers = (this.status().followers ?? []).filter(
      ({ id }) => acceptsLag || canServe(state, id, state.commitIndex),
    );
    const connected = followers.filter(({ isConnected }) => isConnected);
    const to = pickTransferTarget(connected) ?? pickTransferTarget(followers);
    if (to !== null) {
      await this.#transferTo(to, acceptsLag);
    }
  }

  /**
   * Goes round the voters by name, so that two on which a job fails do not keep it from a third.
   */
  #planJobHandover(index: number): (() => Promise<void>) | null {
    const successors = (this.status().followers ?? [])
      .filter(({ id, isConnected }) => isConnected && canServe(this.#state(), id, index))
      .flatMap((follower) => pickTransferTarget([follower]) ?? [])
      .sort();
    const to = successors.find((id) => id > this.#settings.self) ?? successors[0];
    return to === undefined ? null : () => this.#transferTo(to, false);
  }

  async #transferTo(to: NodeId, acceptsLag: boolean): Promise<void> {
    const driver = this.#runningDriver();
    const [, maxElectionMs] = this.#settings.timing.electionTimeoutMs;
    const request = { type: 'transfer-leadership', to, acceptsLag } as const;
    const submit = () =>
      toPromise<LogPosition>(this.#ports.clock, (done) => driver.request(request, maxElectionMs, done));
    // A failed transfer can be ignored, because a node that keeps running tries again, and one that
    // stops is replaced by an election.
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

    this.#snapshotWaiters.check();
    this.#certificates?.stopReloading();
    this.#application.end(stoppedError(this.#failure, true));
    this.admission.refuseAll(stoppedError(this.#failure, true));
    this.leaderTasks.end();
    this.#stopWaiters.check();
    // The error is not marked as `definite`, because a requested change may still happen.
    this.#requests.end(stoppedError(this.#failure, false));
  }

  #isRunning(): boolean {
    return !this.#stopped && this.#driver !== null && this.#driver.state !== null;
  }

  /** Throws `stopped` if the node has not been started, or has stopped. */
  assertRunning(): void {
    this.#runningDriver();
  }

  /**
   * Returns the driver for a new request. Throws `stopped` if the node no longer accepts requests.
   */
  #driverForRequest(): RaftDriver {
    if (this.#isDraining) {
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

  #throwIfStopped(): void {
    if (this.#stopped) {
      throw stoppedError(this.#failure, true);
    }
  }

  #runningDriver(): RaftDriver {
    this.#throwIfStopped();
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
        this.#callbacks.onNotice(message, code, count);
      },
      onFailure: (error) => {
        this.#markStopped(error);
        this.#callbacks.onFailure(error);
      },
      trace: {
        onStep: (before, after, events, effects) => {
          this.#metrics.onStep(before, after, events);
          this.#onStep(before, after);
          this.#handOverIfStuck(before, after, events);
          trace?.onStep(before, after, events, effects);
          this.#positionCheck?.onStep(after, events, effects, this.#transport?.logId ?? null);
        },
        onDurable: (write) => trace?.onDurable?.(write),
        onMessage: (event, from, to, message, id) => {
          this.#metrics.onMessage(event);
          trace?.onMessage(event, from, to, message, id);
        },
      },
    };
  }

  #onStep(before: State, after: State): void {
    if (before.logStart !== after.logStart) {
      this.#application.deliveries.dropUpTo(after.logStart.index);
    }
    this.#application.sessionResults.sessions = after.applied.sessions;
    this.#snapshotWaiters.check();
    for (const id of detectedRollbacks(before, after)) {
      const problem = `${id} has lost entries that it had acknowledged, and must catch up again`;
      const remedy = 'Find out whether its disk or machine was restored from a snapshot, or loses synced data';
      this.#callbacks.onNotice(`${problem}. ${remedy}`, 'member-rolled-back', 1);
    }

    // A message from a leader proves that this node is a member.
    if (after.lastContactMs !== null && after.lastContactMs !== before.lastContactMs) {
      this.#exclusion = null;
    }
    this.#requests.onStep(before, after);
    if (hasLeaderChanged(before, after)) {
      this.#onLeaderChange({ term: after.term, leader: leaderOf(after) });
    }
  }

  /**
   * Transfers leadership if this leader has been stuck for `maxStuckMs`. A leader is *stuck* while
   * no new entry becomes durable on it, and either its disk lacks committed entries, or it refuses
   * new entries because of its application (`applyLag.isFull`). It is also stuck while its
   * application is far behind, which faster followers can cause.
   *
   * The transfer is tried whenever the election timer fires, which on a leader triggers
   * CheckQuorum. The successor must have stored all committed entries, and its application must not
   * be behind. A stuck node fails that test, so leadership is not handed back to it.
   */
  #handOverIfStuck(
    before: State,
    { role, applyLag, durableIndex, commitIndex }: State,
    events: readonly Event[],
  ): void {
    const isStuck = durableIndex === before.durableIndex && (applyLag?.isFull || durableIndex < commitIndex);
    if (role.name !== 'leader' || !(isStuck || this.#driver?.isFarBehind)) {
      this.#stuckSinceMs = null;
      return;
    }
    const { clock } = this.#ports;
    this.#stuckSinceMs ??= nowMs(clock);
    const isQuorumCheck = events.some((event) => event.type === 'timeout' && event.timer === 'election');
    if (isQuorumCheck && !this.#isDraining && nowMs(clock) - this.#stuckSinceMs >= maxStuckMs) {
      void this.#stepDown({ acceptsLag: false });
    }
  }

  #onLeaderChange(change: LeaderChange): void {
    this.#callbacks.onLeaderChange(change);
    // A leader change may abort the `whileLeading` signal, which runs the user's abort listeners.
    // User code must not run inside a protocol step, so defer this to a microtask. The signal is
    // still aborted before any request fails because of the leader change.
    const microtask = this.#ports.clock.promise<null>((resolve) => resolve(null));
    void microtask.then(() =>
      this.leaderTasks.onLeaderChange(change.leader === this.#settings.self ? change.term : null),
    );
  }
}

function notStartedError(): RaftError {
  return new RaftError('stopped', 'the node has not started yet: await `start` first', true);
}

/** Whether the known leader has changed, or the same node is now leader in a later term. */
function hasLeaderChanged(before: State, after: State): boolean {
  const leader = leaderOf(after);
  return leader !== leaderOf(before) || (leader !== null && after.term !== before.term);
}
