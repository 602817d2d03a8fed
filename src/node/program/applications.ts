import { ByteReader, ByteWriter, joined } from '../../base/bytes.ts';
import { type Clock, nowMs, promised, sleep } from '../../base/ports/clock.ts';
import type { Disk } from '../../base/ports/disk.ts';
import { type ApiResponse, formatAddress, parseAddress, type RequestClient } from '../../base/ports/network.ts';
import { type Random, seededRandom } from '../../base/random.ts';
import type { AnyStateMachine, StateMachine, StreamedStateMachine } from '../../raft/config.ts';
import { RaftError } from '../../raft/errors.ts';
import type { AppliedMessage } from '../../raft/local-application.ts';
import type { Stamp } from '../../raft/protocol/messages.ts';
import type { Raft } from '../../raft/raft.ts';
import type { Session } from '../../raft/requests/session.ts';
import { Waiters } from '../../raft/requests/waiters.ts';
import type { ChangeResult } from './commands.ts';
import type { NodeObserver } from './node-observer.ts';
import { encodeSnapshot, type NodeState, type Snapshot } from './node-state.ts';
import { clientPort, type NodeSettings, requestTimeoutMs } from './settings.ts';
import { StoredState } from './stored-state.ts';

/**
 * The operations for accessing the replicated state: broadcasting a message, awaiting its result, and waiting until the state is fresh enough to
 * read.
 */
export type StateAccess = Pick<Raft<ChangeResult>, 'apply' | 'broadcast' | 'read'>;

/** One way for a program to use the Raft library. */
export interface NodeApplication {
  readonly stateMachine: AnyStateMachine<ChangeResult> | null;
  /** Called when the node has started. */
  started(raft: Raft<ChangeResult>): StateAccess;
  /** Called when the node has stopped. */
  stopped(): Promise<void>;
}

interface Place {
  readonly settings: NodeSettings;
  readonly ports: {
    readonly clock: Clock;
    readonly disk: Disk;
    readonly client: RequestClient;
    readonly watch: NodeObserver | null;
  };
  readonly state: NodeState;
  /** `state` as a state machine for the Raft library. If a snapshot bug is planted, this is the faulty version. */
  readonly machine: StateMachine<ChangeResult>;
  /** Exits the process after the node has failed. */
  readonly broken: (error: Error) => void;
}

export function applicationOf(place: Place): Promise<NodeApplication> {
  return makers[place.settings.application](place);
}

const makers: Readonly<Record<NodeSettings['application'], (place: Place) => Promise<NodeApplication>>> = {
  memory: async ({ machine }) => ({ stateMachine: machine, started: (raft) => raft, stopped: async () => {} }),

  disk: async (place) => {
    const stored = await StoredState.open(placeOf(place));
    return {
      stateMachine: streamed(place, stored),
      started: (raft) => new InSession(raft),
      stopped: () => stored.close(),
    };
  },

  deliveries: async (place) => {
    let node: Raft<ChangeResult> | null = null;
    const stored = await StoredState.open({
      ...placeOf(place),
      stored: (position) => {
        place.ports.watch?.kept(position);
        node?.trim(position);
      },
      failed: place.broken,
    });
    return {
      stateMachine: null,
      started: (raft) => {
        node = raft;
        // Report the stored position and trim the log up to it now. The previous process may have written these messages to its database and exited
        // before it could do either.
        if (stored.position > 0) {
          place.ports.watch?.kept(stored.position);
          raft.trim(stored.position);
        }
        const follower = new Follower(raft, place, stored);
        follower.follow().catch(place.broken);
        return follower;
      },
      stopped: () => stored.close(),
    };
  },
};

function placeOf({ settings, ports: { clock, disk }, state }: Place) {
  return { clock, disk, directory: `${settings.dataDirectory}-state`, state };
}

/** The maximum number of filler bytes added to a snapshot. This is enough to split a snapshot into several chunks even under the default limits. */
const mostFreeBytes = 200_000;

/**
 * Creates a state machine that persists its own state and streams its snapshots in chunks. Each snapshot is randomly padded and scrambled, so two
 * nodes produce different bytes for the same state, as real databases do.
 */
function streamed({ settings, machine }: Place, stored: StoredState): StreamedStateMachine<ChangeResult> {
  const random = seededRandom(settings.seed).fork(`pages of ${settings.node}`);
  const storedPosition = stored.position;
  return {
    apply: (message) => {
      if (stored.error !== null) throw stored.error;
      const result = machine.apply(message);
      stored.add(message);
      return result;
    },
    snapshot: () => {
      const key = random.integer(1, 255);
      const mostFree = Math.min(settings.paddingBytes, mostFreeBytes);
      const free = new Uint8Array(randomBytesUpTo(mostFree, random)).fill(key);
      const header = new ByteWriter().u8(key).u32(free.length).finish();
      return pagesOf([header, free, scrambled(machine.snapshot(), key)], random.integer(500, 50_000));
    },
    restoreFrom: async (pieces, position) => {
      const all: Uint8Array[] = [];
      for await (const piece of pieces) all.push(piece);
      const reader = new ByteReader(joined(all));
      const key = reader.u8();
      reader.bytes();
      machine.restore(scrambled(reader.rest(), key), position);
      await stored.replace();
    },
    storedPosition: () => storedPosition,
  };
}

async function* pagesOf(parts: readonly Uint8Array[], pageBytes: number): AsyncGenerator<Uint8Array> {
  for (const part of parts) {
    for (let at = 0; at < part.length; at += pageBytes) yield part.subarray(at, at + pageBytes);
  }
}

/**
 * XORs every 16th byte with `key`. Each snapshot gets a random key, so a node that wrongly mixes chunks from two snapshots ends up with corrupt data.
 * Calling this again with the same key restores the original bytes.
 */
function scrambled(bytes: Uint8Array, key: number): Uint8Array {
  const changed = bytes.slice();
  for (let at = 0; at < bytes.length; at += 16) changed[at] = (bytes[at] ?? 0) ^ key;
  return changed;
}

/**
 * Returns a random number from 0 to `most`. The distribution is roughly log-uniform: a value in the tens is about as likely as one in the thousands.
 */
export function randomBytesUpTo(most: number, random: Random): number {
  const digits = random.integer(0, 32 - Math.clz32(most));
  return Math.min(most, random.integer(0, (1 << digits) - 1));
}

/** Sends client messages within a session owned by this node, so that none is delivered twice. */
class InSession implements StateAccess {
  readonly #raft: Raft<ChangeResult>;
  #session: Promise<Session<ChangeResult>> | null = null;

  constructor(raft: Raft<ChangeResult>) {
    this.#raft = raft;
  }

  read(timeoutMs?: number): Promise<number> {
    return this.#raft.read(timeoutMs);
  }

  /**
   * Broadcasts a message in this node's session. A message with a `stamp` (a session ID and sequence number) is already in the client's own session,
   * so it is sent unchanged.
   */
  async broadcast(payload: Uint8Array, timeoutMs?: number, stamp?: Stamp): Promise<number> {
    if (stamp !== undefined) return this.#raft.broadcast(payload, timeoutMs, stamp);
    return this.#within((session) => session.broadcast(payload, timeoutMs));
  }

  async apply(payload: Uint8Array, timeoutMs?: number): Promise<AppliedMessage<ChangeResult>> {
    return this.#within((session) => session.apply(payload, timeoutMs));
  }

  async #within<Result>(send: (session: Session<ChangeResult>) => Promise<Result>): Promise<Result> {
    this.#session ??= this.#raft.openSession();
    const opening = this.#session;
    const forget = (): void => {
      if (this.#session === opening) this.#session = null;
    };
    const session = await opening.catch((error: RaftError) => {
      forget();
      throw new RaftError(error.code, error.message, true);
    });
    try {
      return await send(session);
    } catch (error) {
      if ((error as RaftError).code === 'session-expired') forget();
      throw error;
    }
  }
}

/**
 * The number of recent messages whose results a node keeps. A caller looks up its result by message position, and may learn that position only after
 * the message has been applied.
 */
const keptResults = 1000;
const copyTimeoutMs = 2000;
const copyPauseMs = 100;

/**
 * Reads committed messages from `Raft.deliveries` and applies them to the node's own database. Used when the node gives the library no state machine.
 */
class Follower implements StateAccess {
  readonly #raft: Raft<ChangeResult>;
  readonly #place: Place;
  readonly #stored: StoredState;
  readonly #waiters: Waiters;
  readonly #results = new Map<number, ChangeResult>();

  constructor(raft: Raft<ChangeResult>, place: Place, stored: StoredState) {
    this.#raft = raft;
    this.#place = place;
    this.#stored = stored;
    this.#waiters = new Waiters(place.ports.clock);
  }

  /** Applies the deliveries until the node stops. */
  async follow(): Promise<void> {
    try {
      for (;;) {
        await this.#applyAll().catch((error: RaftError) => {
          if (error.code !== 'compacted') throw error;
        });
        await this.#copyFromOther();
      }
    } catch (error) {
      if (!(error instanceof RaftError) || error.code !== 'stopped') throw error;
    }
  }

  async #applyAll(): Promise<void> {
    const { state } = this.#place;
    for await (const message of this.#raft.deliveries(state.position + 1)) {
      this.#results.set(message.position, state.apply(message));
      this.#results.delete(message.position - keptResults);
      this.#stored.add(message);
      this.#waiters.check();
    }
  }

  broadcast(payload: Uint8Array, timeoutMs?: number, stamp?: Stamp): Promise<number> {
    return this.#raft.broadcast(payload, timeoutMs, stamp);
  }

  async read(timeoutMs = requestTimeoutMs): Promise<number> {
    const endMs = this.#endMs(timeoutMs);
    const position = await this.#raft.read(timeoutMs);
    await this.#applied(position, endMs);
    return position;
  }

  async apply(payload: Uint8Array, timeoutMs = requestTimeoutMs): Promise<AppliedMessage<ChangeResult>> {
    const endMs = this.#endMs(timeoutMs);
    const position = await this.#raft.broadcast(payload, timeoutMs);
    await this.#applied(position, endMs);
    const result = this.#results.get(position);
    if (result === undefined) throw unknownResult(position);
    return { position, result };
  }

  #endMs(timeoutMs: number): number {
    return nowMs(this.#place.ports.clock) + timeoutMs;
  }

  #applied(position: number, endMs: number): Promise<unknown> {
    const late = () => {
      throw unknownResult(position);
    };
    const limit = { timeoutMs: endMs - nowMs(this.#place.ports.clock), late };
    return this.#waiters.until(() => this.#place.state.position >= position || null, limit);
  }

  /** Copies another member's state. This is needed when this node's log no longer contains the next messages to apply. */
  async #copyFromOther(): Promise<void> {
    const { state, ports, settings } = this.#place;
    const { clock, client } = ports;
    for (;;) {
      // Try the client addresses that the members have announced, then those in the settings. Do not use the member addresses in the Raft log: if
      // this cluster was started from a copy, they point to the original cluster.
      const known = [
        ...Object.values(this.#raft.status().clientAddresses),
        ...settings.members.map(({ host }) => formatAddress({ host, port: clientPort })),
      ];
      for (const address of new Set(known)) {
        const answer = await answerOf(clock, client, address);
        const copy = (answer?.body ?? null) as { readonly position?: number; readonly state?: Snapshot } | null;
        if (copy?.state === undefined || (copy.position ?? 0) <= state.position) continue;
        state.restore(encodeSnapshot(copy.state));
        await this.#stored.replace();
        this.#waiters.check();
        return;
      }
      await sleep(clock, copyPauseMs);
    }
  }
}

function unknownResult(position: number): RaftError {
  const why = 'it was not applied here in time, or a copy of another database has replaced it';
  return new RaftError('result-unknown', `message ${position} is committed, but its result is unknown: ${why}`, false);
}

/** Fetches the state of the node at `address`. Resolves to null if the node does not respond. */
function answerOf(clock: Clock, client: RequestClient, address: string): Promise<ApiResponse | null> {
  const request = { method: 'GET', path: '/state' } as const;
  return promised<ApiResponse>(clock, (done) => client.call(parseAddress(address), request, copyTimeoutMs, done)).catch(
    () => null,
  );
}
