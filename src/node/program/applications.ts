// The ways in which the built-in node can use the Raft library, so that runs test all of its API.
// These *applications* all keep their data in a `NodeState`, and look the same to clients:
//
//   memory       a synchronous state machine
//   disk         a state machine with its own file; it broadcasts in a client session
//   store        like `disk`, but asynchronous, without a session, and it restores in place
//   deliveries   no state machine: it reads `Raft.deliveries`, and the log is never compacted
//   leader       like `memory`, but a job that runs only on the leader broadcasts (leader-job.ts)
//   backups      like `memory`, and it takes and restores backups (restore-drill.ts)
//
// `disk`, `store` and `deliveries` also save that data in a `StoredState`, the node's own database.
// A *page* is one chunk of a streamed snapshot.

import { ByteReader, ByteWriter } from '../../base/bytes.ts';
import { nowMs, sleep } from '../../base/ports/clock.ts';
import { type Random, seededRandom } from '../../base/random.ts';
import type { Awaitable } from '../../raft/awaitable.ts';
import type { DeliveredMessage } from '../../raft/deliveries.ts';
import { RaftError } from '../../raft/errors.ts';
import type { AppliedMessage } from '../../raft/local-application.ts';
import { unknownResultError } from '../../raft/local-application.ts';
import type { SessionStamp } from '../../raft/protocol/messages.ts';
import type { Raft } from '../../raft/raft.ts';
import { Waiters } from '../../raft/requests/waiters.ts';
import type { StateMachine } from '../../raft/state-machine.ts';
import type { ApplicationContext } from './application-context.ts';
import type { ChangeResult } from './commands.ts';
import { leaderJobAccess } from './leader-job.ts';
import { runRestoreDrills } from './restore-drill.ts';
import type { ApplicationKind } from './settings.ts';
import { applyDelayMsAt, type NodeTimeouts, nodeTimeouts } from './settings.ts';
import { variedSnapshots } from './snapshot-forms.ts';
import { directAccess, type StateAccess, sessionAccess } from './state-access.ts';
import { StoredState } from './stored-state.ts';
import { streamPauses } from './stream-delays.ts';

/**
 * The application that a node runs on top of the Raft library. Each implementation uses the
 * library's API in a different way.
 */
export interface NodeApplication {
  readonly stateMachine: StateMachine<ChangeResult> | null;
  /** Called when the node has started. Returns the object through which clients read and write. */
  started(raft: Raft<ChangeResult>): StateAccess;
  /** Called when the node has stopped. */
  stopped(): Promise<void>;
}

type ApplicationFactory = (context: ApplicationContext) => Promise<NodeApplication>;

export const applicationFactories: Record<ApplicationKind, ApplicationFactory> = {
  memory: memoryApplication,
  disk: diskApplication,
  store: storeApplication,
  deliveries: deliveriesApplication,
  leader: leaderApplication,
  backups: backupsApplication,
};

async function memoryApplication({ machine, ports, settings }: ApplicationContext): Promise<NodeApplication> {
  const pause = streamPauses(settings, ports.clock);
  const snapshots = variedSnapshots(settings, ports.clock, () => machine.snapshot(), pause);
  const stateMachine: StateMachine<ChangeResult> = {
    apply: (message) => {
      snapshots.onApply();
      const result = machine.apply(message);
      // Overwrite the payload, to test that the library has passed a copy and not the log's bytes.
      message.payload.fill(0);
      return result;
    },
    snapshot: snapshots.take,
    restore: async (snapshot) => {
      const bytes = await snapshot.bytes();
      await pause();
      machine.restore(bytes);
    },
  };
  return {
    stateMachine,
    started: (raft) => directAccess(raft, ports.observer?.application),
    stopped: async () => {},
  };
}

async function leaderApplication(context: ApplicationContext): Promise<NodeApplication> {
  return { ...(await memoryApplication(context)), started: (raft) => leaderJobAccess(raft, context) };
}

async function backupsApplication(context: ApplicationContext): Promise<NodeApplication> {
  const application = await memoryApplication(context);
  return {
    ...application,
    started: (raft) => {
      runRestoreDrills(raft, context).catch(context.onFatalError);
      return application.started(raft);
    },
  };
}

async function diskApplication(context: ApplicationContext): Promise<NodeApplication> {
  const { clock, observer } = context.ports;
  const stored = await StoredState.open(storageOptions(context));
  const { requestMs } = nodeTimeouts(context.settings.timing);
  return {
    stateMachine: createStreamedMachine(context, stored),
    started: (raft) => sessionAccess(raft, observer?.application, clock, requestMs),
    stopped: () => stored.close(),
  };
}

/** The least time that a call of the asynchronous store takes. */
const storeCallMs = 0.05;

/** Imitates an asynchronous database, such as LevelDB. Each start draws `apply` or `applyBatch`. */
async function storeApplication(context: ApplicationContext): Promise<NodeApplication> {
  const { settings, machine, state } = context;
  const { clock, observer } = context.ports;
  const stored = await StoredState.open({ ...storageOptions(context), batchWindowMs: 0 });
  const random = seededRandom(settings.seed).fork(`store of ${settings.node} from ${clock.nowNs()}`);
  const pause = streamPauses(settings, clock);
  const write = async (messages: readonly DeliveredMessage[]): Promise<ChangeResult[]> => {
    const delayMs = messages.reduce((sum, { position }) => sum + applyDelayMsAt(position, settings), 0);
    await sleep(clock, storeCallMs + delayMs);
    stored.throwIfFailed();
    return messages.map((message) => {
      stored.add(message);
      return machine.apply(message);
    });
  };

  const stateMachine: StateMachine<ChangeResult> = {
    ...random.pick<Partial<StateMachine<ChangeResult>>>([
      { apply: async (message) => (await write([message]))[0]! },
      { applyBatch: (messages) => write(messages).finally(() => stored.flush()) },
    ]),
    // The state is read only after a wait, during which the library must not apply anything.
    async *snapshot() {
      await sleep(clock, storeCallMs);
      yield* pagesOf(splitHead(machine.snapshot()), maxPageBytes, pause);
    },
    // The messages become durable first, without the values. A stop or a crash may leave it so.
    restore: async (snapshot, _position, { signal }) => {
      const bytes = await snapshot.bytes();
      machine.restore(bytes);
      state.clearValues();
      await stored.replace(stored.position);
      await pause();
      signal.throwIfAborted();
      machine.restore(bytes);
      await stored.replace(stored.position);
    },
    storedPosition: () => stored.read().then(() => stored.position),
    setStoredPosition: (position) => stored.replace(position),
    storedResult: (position) => sleep(clock, storeCallMs).then(() => stored.loadedResults.get(position)),
  };
  const loadRows = () => (random.integer(1, 10) === 1 ? pause() : sleep(clock, storeCallMs));
  return {
    stateMachine,
    started: (raft) => {
      const direct = directAccess(raft, observer?.application);
      return { ...direct, read: (query) => direct.read(() => loadRows().then(query)) };
    },
    stopped: () => stored.close(),
  };
}

async function deliveriesApplication(context: ApplicationContext): Promise<NodeApplication> {
  const stored = await StoredState.open({ ...storageOptions(context), onError: context.onFatalError });
  return {
    stateMachine: null,
    started: (raft) => {
      const consumer = new DeliveryConsumer(raft, context, stored);
      consumer.consume().catch(context.onFatalError);
      return consumer;
    },
    stopped: () => stored.close(),
  };
}

function storageOptions({ settings, ports: { clock, disk }, state }: ApplicationContext) {
  return { clock, disk, directory: `${settings.dataDirectory}-state`, state, batchWindowMs: 100 };
}

/**
 * The maximum number of filler bytes added to a snapshot. This is enough to split a snapshot into
 * several chunks even under the library's default size limits.
 */
const maxFillerBytes = 200_000;
const maxPageBytes = 50_000;

/**
 * Creates a state machine that persists its own state and streams its snapshots in chunks. Each
 * snapshot is randomly padded and scrambled, so two nodes produce different bytes for the same
 * state, as real databases do.
 */
function createStreamedMachine(
  { settings, machine, state, ports }: ApplicationContext,
  stored: StoredState,
): StateMachine<ChangeResult> {
  const random = seededRandom(settings.seed).fork(`pages of ${settings.node}`);
  const pause = streamPauses(settings, ports.clock);
  // The log's ID is stored with the data, so that the library can detect another cluster's data.
  const setLogId = (logId: number | null): void => {
    ports.observer?.application.onLogId(logId);
    stored.logId = logId;
  };
  return {
    apply: (message, { logId }) => {
      stored.throwIfFailed();
      const result = machine.apply(message);
      setLogId(logId);
      stored.add(message);
      return result;
    },

    // The layout is: key (u8) | filler length (u32) | filler | scrambled state.
    snapshot: () => {
      const key = random.integer(1, 255);
      const maxFiller = Math.min(settings.paddingBytes, maxFillerBytes);
      const filler = new Uint8Array(randomBytesUpTo(maxFiller, random)).fill(key);
      const header = new ByteWriter().u8(key).u32(filler.length).finish();
      const parts = [header, filler, scramble(machine.snapshot(), key)];
      const pageBytes = random.integer(500, maxPageBytes);
      return pagesOf(parts, pageBytes, () => pause().then(() => stored.read()));
    },

    restore: async (snapshot) => {
      // Clear the state first, like an application that has no memory for two copies. A read that
      // is wrongly served during the restore then returns a wrong value.
      state.clearValues();
      const reader = new ByteReader(await snapshot.bytes());
      await pause();
      const key = reader.u8();
      reader.bytes(); // Skips the filler.
      machine.restore(scramble(reader.rest(), key));
    },
    storedPosition: () => (stored.position === null ? null : { position: stored.position, logId: stored.logId }),
    // This stores the restored state and its position at once.
    setStoredPosition: (position, { logId }) => {
      setLogId(logId);
      return stored.replace(position);
    },
    storedResult: (position) => stored.loadedResults.get(position),
  };
}

/** Splits off a first chunk, because a stream that stalls before that holds up `apply`. */
function splitHead(bytes: Uint8Array): readonly Uint8Array[] {
  return [bytes.subarray(0, 1), bytes.subarray(1)];
}

/**
 * Streams `parts` in chunks of `pageBytes`. It awaits `load` before the last part, so that the
 * stream can stall or fail halfway.
 */
async function* pagesOf(
  parts: readonly Uint8Array[],
  pageBytes: number,
  load: () => Promise<void>,
): AsyncGenerator<Uint8Array> {
  for (const part of parts) {
    if (part === parts.at(-1)) {
      await load();
    }
    for (let offset = 0; offset < part.length; offset += pageBytes) {
      yield part.subarray(offset, offset + pageBytes);
    }
  }
}

/**
 * XORs every 16th byte with `key`. Each snapshot gets a random key, so a node that wrongly mixes
 * chunks from two snapshots ends up with corrupt data. Calling this again with the same key
 * restores the original bytes.
 */
function scramble(bytes: Uint8Array, key: number): Uint8Array {
  const changed = bytes.slice();
  for (let offset = 0; offset < bytes.length; offset += 16) {
    changed[offset] = bytes[offset]! ^ key;
  }
  return changed;
}

/**
 * Returns a random byte count from 0 to `max`. The distribution is roughly log-uniform: a value in
 * the tens is about as likely as one in the thousands.
 */
export function randomBytesUpTo(max: number, random: Random): number {
  const bits = random.integer(0, 32 - Math.clz32(max));
  return Math.min(max, random.integer(0, (1 << bits) - 1));
}

/**
 * The number of recent messages whose results a node keeps. A caller looks up its result by message
 * position, and may learn that position only after the message has been applied.
 */
const maxCachedResults = 1000;

/**
 * Reads committed messages from `Raft.deliveries` and applies them to the node's own database. Used
 * when the node gives the library no state machine.
 */
class DeliveryConsumer implements StateAccess {
  readonly #raft: Raft<ChangeResult>;
  readonly #context: ApplicationContext;
  readonly #stored: StoredState;
  readonly #timeouts: NodeTimeouts;
  readonly #waiters: Waiters;
  readonly #results = new Map<number, ChangeResult>();

  constructor(raft: Raft<ChangeResult>, context: ApplicationContext, stored: StoredState) {
    this.#raft = raft;
    this.#context = context;
    this.#stored = stored;
    this.#timeouts = nodeTimeouts(context.settings.timing);
    this.#waiters = new Waiters(context.ports.clock);
  }

  /** Applies delivered messages to the node's database until the node stops. */
  async consume(): Promise<void> {
    try {
      await this.#applyAll();
    } catch (error) {
      if (!(error instanceof RaftError) || error.code !== 'stopped') {
        throw error;
      }
    }
  }

  async #applyAll(): Promise<void> {
    const { state } = this.#context;
    for await (const message of this.#raft.deliveries(state.position + 1)) {
      const result = state.apply(message);
      this.#context.ports.observer?.application.onApplied(message, result);
      this.#results.set(message.position, result);
      this.#results.delete(message.position - maxCachedResults);
      this.#stored.add(message);
      this.#waiters.check();
    }
  }

  broadcast(payload: Uint8Array, stamp?: SessionStamp): Promise<number> {
    return this.#raft.broadcast(payload, { stamp });
  }

  async read<Value>(query: () => Awaitable<Value>): Promise<Value> {
    const deadlineMs = this.#deadlineMs();
    await this.#waitUntilApplied(await this.#raft.read(), deadlineMs);
    return query();
  }

  async apply(payload: Uint8Array): Promise<AppliedMessage<ChangeResult>> {
    const deadlineMs = this.#deadlineMs();
    const position = await this.#raft.broadcast(payload);
    await this.#waitUntilApplied(position, deadlineMs);
    const result = this.#results.get(position);
    if (result === undefined) {
      throw unknownResultError(position, missingResultReason);
    }
    return { position, result };
  }

  #deadlineMs(): number {
    return nowMs(this.#context.ports.clock) + this.#timeouts.requestMs;
  }

  #waitUntilApplied(position: number, deadlineMs: number): Promise<unknown> {
    const onTimeout = () => {
      throw unknownResultError(position, missingResultReason);
    };
    const limit = { timeoutMs: deadlineMs - nowMs(this.#context.ports.clock), onTimeout };
    const trueOnceApplied = () => (this.#context.state.position >= position ? true : null);
    return this.#waiters.until(trueOnceApplied, limit);
  }
}

const missingResultReason = 'this node did not apply the message in time';
