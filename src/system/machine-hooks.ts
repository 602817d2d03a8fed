// A `HookedMachine` is a simulated machine with extra members, called hooks, that are internal to
// this project. The simulator's Node.js runtime, its databases and the built-in node use them. A
// user's `simulate` function sees only `SimulatedMachine`.

import { assert } from '../base/assert.ts';
import type { EventLoop } from '../base/ports/event-loop.ts';
import type { CrashOrigin } from '../checker/health/crashes.ts';
import type { Obstacles } from './obstacles.ts';
import type { ServerLog } from './server-log.ts';
import type { SimulatedMachine, TraceWriter } from './simulated-machine.ts';

export interface HookedMachine extends SimulatedMachine {
  /**
   * If this machine runs a dependency, the kind of server that was chosen for it. For PostgreSQL,
   * that is `installed` or `container`.
   */
  readonly serverKind?: string | undefined;
  /**
   * Runs code that was not written for virtual time, such as ordinary Node.js programs. Each
   * simulated event, such as a timer firing, runs in a separate turn of the real event loop. The
   * promise callbacks that it triggers therefore finish before the next event.
   */
  readonly eventLoop: EventLoop;
  /**
   * Records that the node has reached a named, rarely seen state. A swarm (many random simulations)
   * counts the runs that reach each. Null if this run is not part of a swarm.
   */
  readonly onRareState: ((state: string) => void) | null;
  /**
   * Adds a message to the run's warnings. Call it when a limitation of the simulation kept the run
   * from testing something, such as overlapping transactions.
   */
  readonly warn: (message: string) => void;
  /** Stores the hashes of a database's initial data with the run. */
  readonly recordDump?: ((digests: DumpDigests) => void) | undefined;
  /** Collects the features that programs use but that cannot be simulated. */
  readonly obstacles: Obstacles;
  /** Like the machine's `exit`, but also says where in the user's code the process ended. */
  readonly exitAt?: ((error: Error, origin: CrashOrigin) => void) | undefined;
  /** Records the errors and pending requests of the process's HTTP servers. */
  readonly serverLog?: ServerLog;
  /**
   * Tells the harness about an HTTP request from the host `peer`, with a `text` such as `GET /a`.
   * The harness later calls `isPending` to find requests that are never answered.
   */
  readonly watchRequest?: (peer: string, text: string, isPending: () => boolean) => void;
  /**
   * Returns a value that outlasts the node's restarts, such as a handle to something on the real
   * machine. The node's first call creates it with `create`, and `dispose` is called when the run
   * ends.
   */
  readonly runScoped: <Resource>(create: () => Resource, dispose: (resource: Resource) => void) => Resource;
  readonly trace: HookedTraceWriter | null;
  /**
   * If a system sets `raftLibrary`, the harness loads a probe (`node/probe/`) into its program. The
   * probe writes its trace here, where clock and disk faults do not affect it.
   */
  readonly probeTrace?: TraceWriter;
  /**
   * The object through which the node's program reports to the system's observer. It is the value
   * that `ClusterMonitor.onNodeStart` returned for this node, or null if no observer is watching
   * the cluster.
   */
  readonly nodeObserver: unknown;
  /**
   * Takes a function that logs the process's unfinished last line. It is called once the process
   * or the run has ended.
   */
  readonly onOutputEnd?: (flush: () => void) => void;
  /**
   * Returns the delay that the nemesis `late-writes` gives the next write, or null if there is
   * none. A database that supports this nemesis calls it for each write. `points` lists where the
   * write can be delayed.
   */
  readonly nextWriteDelay?: ((points: readonly WriteDelay['before'][]) => WriteDelay | null) | undefined;
  /**
   * Returns the error status that the nemesis `http-errors` injects `before` or `after` a request
   * is handled, or null for no error. Only the stub of an outside service has this hook.
   */
  readonly nextHttpError?: ((when: 'before' | 'after') => number | null) | undefined;
}

interface HookedTraceWriter extends TraceWriter {
  /**
   * Like the machine's `log`, but also tells the report which line of the user's code
   * is responsible, such as `src/db.ts:12`.
   */
  readonly log?: (line: string, source: string | undefined) => void;
  /** Calls `listener` at the end of the run if the process is still alive, to finish its trace. */
  readonly onRunEnd?: (listener: () => void) => void;
}

/**
 * A database's initial contents come from a migration command that runs outside the simulation.
 * `data` is the hash of those contents, and `project` is the hash of the user's project files at
 * that time. Both are needed, because the same files may produce different contents.
 */
export interface DumpDigests {
  readonly project: string;
  readonly data: string;
}

/** How long a SQL write waits, and whether it does so before it runs or before it commits. */
export interface WriteDelay {
  readonly before: 'run' | 'commit';
  readonly delayMs: number;
}

/** Narrows the argument of `simulate`. Every machine that the simulator creates has the hooks. */
export function assertHooked(machine: SimulatedMachine): asserts machine is HookedMachine {
  assert('runScoped' in machine, 'the machine was not created by the simulator');
}
