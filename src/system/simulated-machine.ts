import type { Clock } from '../base/ports/clock.ts';
import type { Disk } from '../base/ports/disk.ts';
import type { FileSystem } from '../base/ports/file-system.ts';
import type { Network, RequestClient, RequestServer } from '../base/ports/network.ts';
import type { Sockets } from '../base/ports/sockets.ts';
import type { Random } from '../base/random.ts';
import type { ClusterInfo } from './cluster-info.ts';

/**
 * A simulated node's machine, as seen by the node's program. Each start of the node creates a new
 * object, but the files on disk persist.
 */
export interface SimulatedMachine {
  /** The name of the node. */
  readonly node: string;
  /** The number of times the node has started; 1 on the first start. */
  readonly incarnation: number;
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
  /** Appends a line to the node's output. */
  readonly log: (line: string) => void;
  /** Writes the node's trace. Null if no trace is needed. */
  readonly trace: TraceWriter | null;
  /** Terminates the node's process with an error. */
  readonly exit: (error: Error) => void;
  /**
   * Registers a handler for termination requests, like a SIGTERM handler. The process exits when
   * the handler's promise resolves. Without a handler, the process exits immediately.
   */
  readonly onTerminate: (handler: () => Promise<unknown>) => void;
}

export interface TraceWriter {
  nowNs(): number;
  /** Accepts whole lines, each with a timestamp from `nowNs`. */
  append(lines: string): void;
}
