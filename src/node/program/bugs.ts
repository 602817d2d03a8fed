// The planted bugs that `--bug` selects. A bug's `target` names the part of the node that it
// replaces, and node.ts swaps in the faulty version, so the correct code needs no hooks. Each bug
// also names the workload and faults that expose it. Bugs in the Raft protocol itself are in
// protocol-bugs.ts.

import { unknownNameError } from '../../base/errors.ts';
import { type Clock, nowMs } from '../../base/ports/clock.ts';
import { RaftError } from '../../raft/errors.ts';
import type { Step } from '../../raft/protocol/events.ts';
import type { ProcedureExecutor } from './api-context.ts';
import { executeProcedure } from './client-api.ts';
import { encodeCommand, type MicroOperation } from './commands.ts';
import { ListStore } from './list-store.ts';
import { decodeSnapshot, encodeSnapshot, type ReplicatedState, type Snapshot } from './node-state.ts';
import { type BugDescription, type ProtocolBug, protocolBugs, unanimousQuorum } from './protocol-bugs.ts';
import type { NodeSettings } from './settings.ts';
import type { TransactionPlanner } from './transaction-plan.ts';

/**
 * A bug modeled on one found in real systems. It replaces part of the correct code to demonstrate
 * that the harness detects such bugs.
 */
export type PlantedBug = ProtocolBug | TransactionBug | ProcedureBug | SnapshotBug | AddressBug | ClockBug;

/** A bug in how a node executes stored procedures, such as `counter.add` or `queue.dequeue`. */
interface ProcedureBug extends BugDescription {
  readonly target: 'procedures';
  readonly executeProcedure: ProcedureExecutor;
}

/**
 * Planted bug: a node computes a procedure's changes from its local state (`preview` does so
 * without applying them), and then replicates them as plain writes.
 */
const lostUpdate: ProcedureBug = {
  target: 'procedures',
  name: 'lost-update',
  summary: 'a node performs a non-atomic read-modify-write, overwriting concurrent changes',
  workload: 'counter',
  nemeses: ['partition'],
  executeProcedure: async ({ messages, state }, call) => {
    const { result, changes } = state.preview(call);
    for (const [key, value] of changes) {
      await messages.apply(encodeCommand({ kind: 'change', change: { f: 'write', key, value } }));
    }
    return result;
  },
};

/**
 * Planted bug: a node retries a change whose response was lost. The change may therefore take
 * effect twice, or take effect after being reported as failed.
 */
const blindRetry: ProcedureBug = {
  target: 'procedures',
  name: 'blind-retry',
  summary: 'a node retries a non-idempotent change whose outcome is unknown',
  workload: 'queue',
  nemeses: ['partition:shape=one-way:every=8:for=6', 'kill:target=leader:every=3:for=1'],
  executeProcedure: async (context, call) => {
    for (let attempt = 1; ; attempt++) {
      try {
        return await executeProcedure(context, call);
      } catch (error) {
        if (!(error instanceof RaftError) || error.definite || attempt === 3) {
          throw error;
        }
      }
    }
  },
};

const procedureBugs: readonly ProcedureBug[] = [lostUpdate, blindRetry];

interface TransactionBug extends BugDescription {
  readonly target: 'transactions';
  readonly plan: TransactionPlanner;
}

/**
 * Planted bug: a transaction reads the node's local state when it starts, and only its writes go
 * through the log. This is snapshot isolation without conflict detection, so concurrent writes are
 * missed.
 */
const snapshotReads: TransactionBug = {
  name: 'snapshot-reads',
  summary: 'transactions read a local snapshot and commit without conflict detection',
  target: 'transactions',
  workload: 'append',
  nemeses: ['partition'],
  plan: (operations, lists) => {
    const results = lists.preview(operations);
    const changes = operations.filter(([f]) => f !== 'r');
    return { kind: 'change', changes: changes.length === 0 ? [] : [changes], buildResponse: () => results };
  },
};

const halfApplied: TransactionBug = {
  name: 'half-applied',
  summary: 'a transaction is applied in two parts, so others can see a partial result',
  target: 'transactions',
  workload: 'append',
  nemeses: ['partition'],
  plan: (operations) => {
    const half = Math.ceil(operations.length / 2);
    const changes = [operations.slice(0, half), operations.slice(half)].filter((part) => part.length > 0);
    return { kind: 'change', changes, buildResponse: (results) => results };
  },
};

/**
 * Planted bug: a node exposes its own clients' writes before they are replicated, so different
 * nodes see writes in different orders.
 */
const earlyWrites: TransactionBug = {
  name: 'early-writes',
  summary: "a node exposes its own clients' writes before they are replicated",
  target: 'transactions',
  workload: 'long-fork',
  nemeses: ['partition'],
  plan: (operations, lists) => {
    const localWrites = uncommittedWrites.getOrInsertComputed(lists, () => new ListStore());
    const writes = operations.filter(([f]) => f !== 'r');
    if (writes.length > 0) {
      localWrites.apply(writes);
    }

    const uncommittedValues = new Map(localWrites.entries());
    const results = lists.preview(operations).map((operation): MicroOperation => {
      const [f, key, value] = operation;
      return f === 'r' ? ['r', key, uncommittedValues.get(key) ?? value] : operation;
    });
    return { kind: 'change', changes: writes.length === 0 ? [] : [writes], buildResponse: () => results };
  },
};

/** The writes made by each node's own clients, keyed by the node's `ListStore`. */
const uncommittedWrites = new WeakMap<ListStore, ListStore>();

/**
 * Planted bug: a read of a range picks its rows when the transaction arrives, and only reads them
 * when it is applied. That is like locking rows, but not the gaps between them.
 */
const phantom: TransactionBug = {
  name: 'phantom',
  summary: 'a read of a range misses the rows that enter it while the transaction is replicated',
  target: 'transactions',
  workload: 'predicates',
  nemeses: ['partition'],
  plan: (operations, lists) => {
    const picked = lists.preview(operations).map(([f, , rows]) => new Map(f === 'rp' ? rows : []));
    const withoutNewRows = (result: MicroOperation, i: number): MicroOperation =>
      result[0] === 'rp' ? ['rp', result[1], result[2]!.filter(([key]) => picked[i]!.has(key))] : result;
    return { kind: 'change', changes: [operations], buildResponse: (results) => results.map(withoutNewRows) };
  },
};

const transactionBugs: readonly TransactionBug[] = [snapshotReads, halfApplied, earlyWrites, phantom];

interface AddressBug extends BugDescription {
  readonly target: 'addresses';
  plant(settings: NodeSettings): NodeSettings['members'];
}

/**
 * Planted bug: a node keeps using its peers' original addresses, like a program with cached or
 * hard-coded addresses.
 */
const staleAddresses: AddressBug = {
  target: 'addresses',
  name: 'stale-addresses',
  summary: "a node keeps using its peers' original addresses, so the cluster disconnects if they all change",
  workload: 'broadcast',
  nemeses: ['restart:addresses=new:every=8:for=2'],
  // Use each peer's name as its host. In both simulations and Docker, the name is the address that
  // the peer had when the cluster was created.
  plant: ({ node, members }) => {
    const selfHost = members.find(({ name }) => name === node)?.host;
    // If this node has moved to a peer's original address, it must not connect to itself there.
    const originalHost = (name: string): string => (name === selfHost ? `${name}.invalid` : name);
    return members.map(({ name, host }) => ({ name, host: name === node ? host : originalHost(name) }));
  },
};

/** A bug in how a node snapshots its state. */
interface SnapshotBug extends BugDescription {
  readonly target: 'snapshots';
  plant(state: ReplicatedState): ReplicatedState;
}

/**
 * Planted bug: a snapshot contains an outdated key-value map, copied when the previous snapshot was
 * taken. A node that restores the snapshot loses the changes made between the two.
 */
const staleSnapshot: SnapshotBug = {
  target: 'snapshots',
  name: 'stale-snapshot',
  summary: 'a snapshot contains the data of the previous snapshot, so a restarted node loses recent changes',
  workload: 'set',
  nemeses: ['kill:every=4:for=1'],
  options: { 'snapshot-every': '50' },
  plant: (state) => {
    let copied: Snapshot['values'] = [];
    return {
      apply: (message) => state.apply(message),
      restore: (snapshot) => state.restore(snapshot),
      snapshot: () => {
        const current = decodeSnapshot(state.snapshot());
        const stale = { ...current, values: copied };
        copied = current.values;
        return encodeSnapshot(stale);
      },
    };
  },
};

/** A bug that alters the protocol's state transitions based on the node's clocks. */
interface ClockBug extends BugDescription {
  readonly target: 'clocks';
  plant(step: Step, clock: Clock): Step;
}

/**
 * Planted bug: a leader tracks its lease expiry with the wall clock, and serves reads from its own
 * state until then. If the wall clock jumps back, the node goes on serving reads long after another
 * leader has been elected.
 */
const wallClockLease: ClockBug = {
  target: 'clocks',
  name: 'wall-clock-lease',
  summary: 'a leader measures its lease by the wall clock, so it serves stale reads after that clock jumps back',
  workload: 'register',
  nemeses: ['clock:fault=jump:target=all:every=4:for=2', 'partition:shape=isolate-leader:every=4:for=2'],
  options: { 'lease-clock-drift': '0.1' },
  plant: (step, clock) => {
    let untilWallMs = 0;
    return (state, event) => {
      if (event.type === 'read' && clock.wallMs() < untilWallMs) {
        const reply = { ok: true, index: state.commitIndex, position: state.applied.position } as const;
        return { state, effects: [{ type: 'reply', requestId: event.requestId, reply, afterWrite: 0 }] };
      }

      const next = step(state, event);
      const { role, commitIndex } = next.state;
      // A leader may serve reads only once the first entry of its term is committed.
      if (role.name !== 'leader' || commitIndex < role.termStart) {
        return next;
      }
      // A leader gives up its lease when it transfers leadership.
      if (role.leaseUntilMs === null) {
        untilWallMs = 0;
      } else {
        untilWallMs = Math.max(untilWallMs, clock.wallMs() + role.leaseUntilMs - nowMs(clock));
      }
      return next;
    };
  },
};

export const plantedBugs: readonly PlantedBug[] = [
  ...protocolBugs,
  unanimousQuorum,
  ...transactionBugs,
  ...procedureBugs,
  staleSnapshot,
  staleAddresses,
  wallClockLease,
];

export function plantedBug(name: string): PlantedBug {
  const bug = plantedBugs.find((planted) => planted.name === name);
  if (bug !== undefined) {
    return bug;
  }
  const names = plantedBugs.map((planted) => planted.name);
  throw unknownNameError('unknown-bug', 'planted bug', name, names);
}
