// Tests backup and restore while the cluster runs. A *drill* takes a backup and a snapshot, lets
// the cluster move on, and then restores the backup twice, each time as a new one-node cluster on
// this machine. Each restored cluster must issue higher session IDs and terms (fencing tokens) than
// the cluster before it, because real clients would still hold the old ones. Before the second
// one starts, its node is offered a store of the first, which it must refuse.
//
// The workload's clients keep using the original cluster, because a restore loses newer writes by
// design. A failed check crashes the node, which both Docker runs and simulations report.

import { assert } from '../../base/assert.ts';
import { errorCode } from '../../base/errors.ts';
import { nowMs, sleep } from '../../base/ports/clock.ts';
import type { RaftConfig } from '../../raft/config.ts';
import { RaftError } from '../../raft/errors.ts';
import { Raft } from '../../raft/raft.ts';
import { recoverCluster } from '../../raft/recovery.ts';
import type { StateMachine, StoredPosition } from '../../raft/state-machine.ts';
import type { ApplicationContext } from './application-context.ts';
import { type ChangeResult, encodeCommand } from './commands.ts';
import { NodeState } from './node-state.ts';
import { peerPort } from './settings.ts';

const self = 'restored';
const address = `0.0.0.0:${peerPort + 1}`;
/** No pause or slow disk lasts this long, so a restored node has no reason to fail a request. */
const requestTimeoutMs = 3_600_000;
/** A restored node is stuck if it is not leader after this many election timeouts without I/O. */
const maxIdleElectionTimeouts = 6;
/** The error codes of injected disk faults. They end a drill without counting as a failure. */
const excusedCodes: readonly unknown[] = ['EIO', 'ENOSPC', 'hanging-disk'];

/** The newest IDs that a cluster has handed out. */
interface IssuedIds {
  readonly position: number;
  readonly session: number;
  readonly term: number;
  /** The random ID that distinguishes the cluster's log from the logs of other clusters. */
  readonly logId: number | null;
}

interface Backup {
  readonly path: string;
  /** Checks the state of a cluster that was restored from this backup. */
  readonly verify: (restored: NodeState) => void;
}

/** Runs drills until the node stops. They get rarer over time, since each leaves files behind. */
export async function runRestoreDrills(raft: Raft<ChangeResult>, context: ApplicationContext): Promise<void> {
  const { settings, ports } = context;
  const { boot } = raft.status();
  const [, maxElectionMs] = settings.timing.electionTimeoutMs;
  for (let count = 1; ; count++) {
    await sleep(ports.clock, (maxElectionMs + 2 * settings.streamDelayMs) * count * count * count);
    try {
      // The name includes the time, because boot counts repeat if a node's disk is rolled back.
      await drill(raft, context, `${settings.dataDirectory}-backup-${boot}-${ports.clock.nowNs()}`);
    } catch (error) {
      if (errorCode(error) === 'stopped') {
        return;
      }
      // Ignore a `RaftError`, because faults may make requests to the original cluster fail.
      if (!(error instanceof RaftError)) {
        failUnlessExcused(error as Error, context);
      }
    }
  }
}

function failUnlessExcused(error: Error, { onFatalError }: ApplicationContext): void {
  if (!excusedCodes.includes(errorCode(error))) {
    onFatalError(error);
  }
}

async function drill(raft: Raft<ChangeResult>, context: ApplicationContext, path: string): Promise<void> {
  const { clock, log } = context.ports;
  const backup = await takeBackup(raft, context, path);
  if (context.settings.compaction !== null) {
    const { position, commitIndex } = raft.status();
    const covered = await raft.snapshot();
    const isComplete = covered >= position && raft.status().snapshotIndex >= commitIndex;
    assert(isComplete, `a snapshot on demand lacks message ${position} or entry ${commitIndex}`);
  }

  await sleep(clock, context.settings.timing.electionTimeoutMs[1]);
  const { id: session } = await raft.openSession();
  const { position, term, logId } = raft.status();
  const original = { position, session, term, logId };

  // Restore with a wall clock that clock faults cannot set back. `recoverCluster` derives the new
  // term from that clock, and guarantees increasing terms only if it moves forward.
  const originMs = clock.wallMs() - nowMs(clock);
  const steadyClock = { ...clock, wallMs: () => Math.floor(originMs + nowMs(clock)) };
  const operator = { ...context, ports: { ...context.ports, clock: steadyClock } };
  await recover(operator, backup, `${path}-a`);
  const first = await checkRestored(operator, backup, `${path}-a`, original);
  await recover(operator, backup, `${path}-b`);
  await offerForeignStores(operator, `${path}-b`, first);
  await checkRestored(operator, backup, `${path}-b`, first);
  log(`restored ${path} twice`);
}

async function takeBackup(
  raft: Raft<ChangeResult>,
  { ports, state }: ApplicationContext,
  path: string,
): Promise<Backup> {
  const before = state.position;
  // Tell the harness's observer about the backup, and later about how many messages it contained.
  const onRestored = ports.observer?.application.onBackup();
  ports.observer?.onBackingUp(true);
  await raft.backup(path).finally(() => ports.observer?.onBackingUp(false));
  const committed = await raft.read(() => state.messages(1, state.position));

  const verify = (restored: NodeState): void => {
    const messages = restored.messages(1, restored.position);
    onRestored?.(messages.length);
    assert(messages.length >= before, `a backup has only ${messages.length} of ${before} messages`);
    const isPrefix = messages.every((message, index) => message === committed[index]);
    assert(isPrefix, 'a backup has a message that was not committed');
  };
  return { path, verify };
}

async function recover({ ports }: ApplicationContext, backup: Backup, path: string): Promise<void> {
  await recoverCluster({ from: backup.path, path, self, address, clusterId: 'raft' }, ports);
}

function createNode(context: ApplicationContext, path: string, more: Partial<RaftConfig<ChangeResult>>) {
  const { clock, disk, network, random } = context.ports;
  const { electionTimeoutMs, heartbeatIntervalMs } = context.settings.timing;
  const ports = { clock, disk, network, random: random?.fork(path) };
  const params = { electionTimeoutMs, heartbeatIntervalMs };
  const config = { peers: { [self]: address }, self, path, params, requestTimeoutMs, ...more };
  return new Raft({ ...config, onNotice: () => {} }, ports);
}

function machineOf(state: NodeState): StateMachine<ChangeResult> {
  return {
    apply: (message) => state.apply(message),
    snapshot: () => state.snapshot(),
    restore: async (snapshot) => state.restore(await snapshot.bytes()),
  };
}

/**
 * Starts nodes with a store of another cluster, as an operator does who forgets to move it aside.
 * It has as many messages as the recovered directory at `path`, so its position looks right.
 */
async function offerForeignStores(context: ApplicationContext, path: string, other: IssuedIds): Promise<void> {
  const { position, logId } = other;
  if (position > 0) {
    // The second start is that of a supervisor.
    await expectRefusal(context, path, position);
    await expectRefusal(context, path, position);
    await expectRefusal(context, `${path}-joining`, position, {
      peers: { [self]: address, other: 'other:1' },
      join: true,
    });
  }
  await expectRefusal(context, path, { position, logId });
}

async function expectRefusal(
  context: ApplicationContext,
  path: string,
  stored: number | StoredPosition,
  more: Partial<RaftConfig<ChangeResult>> = {},
): Promise<void> {
  const stateMachine = { ...machineOf(new NodeState()), storedPosition: () => stored, setStoredPosition: () => {} };
  // A failure also rejects the read.
  const raft = createNode(context, path, { ...more, stateMachine, onFailure: () => {} });
  try {
    await raft.start();
    // Nobody adds the joining node. Once it has started, it has no further way to tell.
    if (more.join !== true) {
      await raft.read();
    }
  } catch (error) {
    const cause = error instanceof RaftError ? (error.cause ?? error) : error;
    if (errorCode(cause) === 'cluster-mismatch') {
      return;
    }
    throw restoredClusterError(error);
  } finally {
    await raft.stop({ graceful: false });
  }
  assert(false, 'a node on a new directory trusts the store of another cluster');
}

/**
 * `runRestoreDrills` ignores every `RaftError`, but a restored cluster may fail only because of an
 * injected disk fault. So this returns the underlying cause, whose code shows whether it is one.
 */
function restoredClusterError(error: unknown): unknown {
  return error instanceof RaftError ? (error.cause ?? new Error(`a restored cluster fails: ${error.message}`)) : error;
}

/**
 * Starts the cluster that was recovered at `path`, checks its messages and IDs, and stops it.
 * `predecessor` has the IDs that the previous cluster issued.
 */
async function checkRestored(
  context: ApplicationContext,
  backup: Backup,
  path: string,
  predecessor: IssuedIds,
): Promise<IssuedIds> {
  const state = new NodeState();
  const onFailure = (error: Error) => failUnlessExcused(error, context);
  const raft = createNode(context, path, { stateMachine: machineOf(state), onFailure });
  try {
    await raft.start();
    await waitUntilLeading(raft, context);
    await raft.read(() => backup.verify(state));
    return await checkIds(raft, predecessor);
  } catch (error) {
    throw restoredClusterError(error);
  } finally {
    await raft.stop({ graceful: false });
  }
}

/**
 * Waits until a restored node is leader. The wait is limited by counting polls instead of elapsed
 * time, so that a fault that pauses the process uses up only one poll. The count restarts whenever
 * the node is waiting for its disk.
 */
async function waitUntilLeading(raft: Raft<ChangeResult>, { ports, settings }: ApplicationContext): Promise<void> {
  let idleTimeouts = 0;
  while (raft.status().role !== 'leader') {
    assert(idleTimeouts < maxIdleElectionTimeouts, 'a restored cluster elects no leader');
    await sleep(ports.clock, settings.timing.electionTimeoutMs[1]);
    idleTimeouts = raft.metrics().diskWaitSeconds > 0 ? 0 : idleTimeouts + 1;
  }
}

async function checkIds(raft: Raft<ChangeResult>, old: IssuedIds): Promise<IssuedIds> {
  const { id: session } = await raft.openSession();
  const { term, logId } = raft.status();
  assert(term > old.term, `a restored cluster has the fencing token ${term}, after ${old.term}`);
  assert(session > old.session, `a restored cluster opens session ${session}, after ${old.session}`);
  assert(logId !== null && logId !== old.logId, 'a restored cluster has no log ID of its own');

  // The old session was opened after the backup, so the restored cluster must reject its messages.
  const payload = encodeCommand({ kind: 'message', text: 'after the restore' });
  const stamp = { session: old.session, sequence: 1, acknowledged: 0 };
  const position = await raft
    .broadcast(payload, { stamp })
    .catch((error: RaftError) => (error.code === 'session-expired' ? null : Promise.reject(error)));
  assert(position === null, `a restored cluster accepts session ${old.session}, which is newer than its backup`);
  return { position: raft.status().position, session, term, logId };
}
