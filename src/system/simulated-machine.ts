import type { Clock } from '../base/ports/clock.ts';
import type { Disk } from '../base/ports/disk.ts';
import type { EventLoop } from '../base/ports/event-loop.ts';
import type { FileSystem } from '../base/ports/file-system.ts';
import type { Network, RequestClient, RequestServer } from '../base/ports/network.ts';
import type { Sockets } from '../base/ports/sockets.ts';
import type { Random } from '../base/random.ts';
import type { CrashOrigin } from '../checker/health/crashes.ts';
import type { ClusterInfo } from './cluster-info.ts';
import type { Obstacles } from './obstacles.ts';
import type { ServerLog } from './server-log.ts';

/**
 * The hashes of the data that a command has produced outside the simulation, and of the project's
 * files at that time. The same files need not give the same data.
 * @hidden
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

/**
 * A simulated node's machine, as seen by the node's program. Each start of the node creates a new
 * object, but the files on disk persist.
 */
export interface SimulatedMachine {
  /** The name of the node. */
  readonly node: string;
  /** The number of times the node has started; 1 on the first start. */
  readonly incarnation: number;
  /** The result of the dependency's `chooseServer` for this run. */
  readonly serverKind?: string | undefined;
  /** The current addresses of all nodes. */
  readonly cluster: ClusterInfo;
  readonly clock: Clock;
  readonly disk: Disk;
  readonly network: Network;
  /** TCP sockets that behave like operating system sockets. */
  readonly sockets: Sockets;
  /**
   * An OS-style file system API on top of `disk`, for programs that were not written against the
   * `Disk` interface.
   */
  readonly files: FileSystem;
  readonly random: Random;
  /** Serves requests from clients and other nodes. */
  readonly server: RequestServer;
  /** Sends requests to other nodes' servers. */
  readonly client: RequestClient;
  /**
   * Runs code that was not written for virtual time, such as ordinary Node.js programs. Each
   * simulated event, such as a timer firing, runs in a separate turn of the real event loop. The
   * promise callbacks that it triggers therefore finish before the next event.
   */
  readonly eventLoop: EventLoop;
  /** Appends a line to the node's output. */
  readonly log: (line: string) => void;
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
  /** @hidden */
  readonly recordDump?: ((digests: DumpDigests) => void) | undefined;
  /** @hidden */
  readonly obstacles: Obstacles;
  /** @hidden */
  readonly serverLog?: ServerLog;
  /**
   * Reports an HTTP request from the host `peer`, such as `GET /a`, so that a hang can be found.
   * @hidden
   */
  readonly watchRequest?: (peer: string, text: string, isPending: () => boolean) => void;
  /**
   * Returns a value that outlasts the node's restarts, such as a handle to something on the real
   * machine. The node's first call creates it with `create`, and `dispose` is called when the run
   * ends.
   */
  readonly runScoped: <Resource>(create: () => Resource, dispose: (resource: Resource) => void) => Resource;
  /**
   * Writes the node's trace. `append` accepts whole lines, each with a timestamp from `nowNs`. Null
   * if no trace is needed.
   */
  readonly trace: {
    nowNs(): number;
    append(lines: string): void;
    /**
     * Like the machine's `log` and `exit`, but also tell the report which line of the user's code
     * is responsible, such as `src/db.ts:12`.
     */
    readonly log?: (line: string, source: string | undefined) => void;
    readonly exit?: (error: Error, origin: CrashOrigin | undefined) => void;
    /** Sets a function that appends the last lines, if the process lives until the run ends. */
    readonly onRunEnd?: (listener: () => void) => void;
  } | null;
  /**
   * The object through which the node's program reports to the system's observer. It is the value
   * that `ClusterMonitor.onNodeStart` returned for this node, or null if no observer is watching
   * the cluster.
   */
  readonly nodeObserver: unknown;
  /**
   * Returns the delay that the nemesis `late-writes` gives a write, or null if there is none. A
   * database that lists this nemesis in `survives` calls it for each write, with the points at
   * which that can wait.
   */
  readonly nextWriteDelay?: ((points: readonly WriteDelay['before'][]) => WriteDelay | null) | undefined;
  /**
   * Only for a stub: returns the status with which the nemesis `http-errors` fails a request at
   * this point, or null.
   */
  readonly nextHttpError?: ((when: 'before' | 'after') => number | null) | undefined;
  /** Terminates the node's process with an error. */
  readonly exit: (error: Error) => void;
  /**
   * Registers a handler for termination requests, like a SIGTERM handler. The process exits when
   * the handler's promise resolves. Without a handler, the process exits immediately.
   */
  readonly onTerminate: (handler: () => Promise<unknown>) => void;
}
