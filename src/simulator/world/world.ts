// The entry point of the simulator: hosts that share one virtual clock (clock.ts) and one network
// (network.ts). Each host has a disk (disk.ts), its own view of time (host-time.ts), and at most
// one process (process.ts).
//
// Each link and each disk draws from its own random stream, derived from the seed, so that activity
// on one does not shift the random numbers of another.

import { assert, present } from '../../base/assert.ts';
import type { Clock } from '../../base/ports/clock.ts';
import type { ClockChange, DiscardedChange, UnsyncedLoss } from '../../base/ports/conditions.ts';
import type { Disk } from '../../base/ports/disk.ts';
import type { EventLoop } from '../../base/ports/event-loop.ts';
import type { FileSystem } from '../../base/ports/file-system.ts';
import type { Network, RequestClient, RequestServer } from '../../base/ports/network.ts';
import type { Sockets } from '../../base/ports/sockets.ts';
import { type Random, seededRandom } from '../../base/random.ts';
import { type VirtualClock, virtualClock } from './clock.ts';
import { type MemoryDisk, type MemoryDiskOptions, memoryDisk } from './disk.ts';
import { HostTime } from './host-time.ts';
import { type MemoryNetwork, type MemoryNetworkOptions, memoryNetwork } from './network.ts';
import type { VirtualProcess } from './process.ts';
import { networkRequestClient, networkRequestServer } from './requests.ts';

/** A simulated world of hosts, fully determined by a single seed. */
export interface MemoryWorld {
  readonly clock: VirtualClock;
  /**
   * A random stream for the code that drives the simulation, such as a test. It is separate from
   * the streams of the network and disks, so drawing from it does not change their random choices.
   */
  readonly random: Random;
  readonly network: MemoryNetwork;
  /**
   * Returns the named host, creating it on first use. Clients must not share a host with a node.
   */
  host(name: string): MemoryHost;
}

/** A virtual machine that runs one process at a time. */
export interface MemoryHost {
  readonly name: string;
  readonly disk: MemoryDisk;
  /**
   * Starts a process on the host and returns its clock, disk, network and other interfaces. The
   * previous process must be dead.
   *
   * `onUncaught` receives errors thrown by the new process, and must kill the process by calling
   * the host's `crash`. If `onUncaught` is omitted, such an error aborts the simulation.
   */
  start(onUncaught?: (error: unknown) => void): HostPorts;
  /**
   * Kills the process, like SIGKILL. Written data survives, even if it was not synced. Peers see
   * their connections close.
   */
  crash(): void;
  /**
   * Cuts the power, whether or not a process is running. Some or all unsynced writes are lost (see
   * `MemoryDisk.powerLoss` for `extent` and the result). Peers are not notified, and messages to
   * the host are lost until the next `start`.
   */
  powerLoss(extent?: UnsyncedLoss): readonly DiscardedChange[];
  /** Stops the process until `resume` is called, like SIGSTOP. */
  pause(): void;
  /** Resumes a paused process, like SIGCONT. */
  resume(): void;
  /** Skews the host's clock. To undo the skew, set the rate to 1 and jump by `-wallSkewMs()`. */
  setClock(change: ClockChange): void;
  /**
   * Reads the host's clocks: monotonic time in nanoseconds, and wall-clock time in milliseconds
   * since the Unix epoch.
   */
  readClock(): { readonly nowNs: number; readonly wallMs: number };
  /** How far the host's wall clock is ahead of true time, in milliseconds. */
  wallSkewMs(): number;
}

/** The interfaces through which one process uses its host. */
export interface HostPorts {
  readonly clock: Clock;
  readonly disk: Disk;
  /**
   * An OS-style file system view of `disk`, for programs that are not written against the `Disk`
   * interface.
   */
  readonly files: FileSystem;
  readonly network: Network;
  readonly sockets: Sockets;
  readonly requestServer: RequestServer;
  readonly requestClient: RequestClient;
  readonly eventLoop: EventLoop;
}

export interface MemoryWorldOptions {
  readonly network?: MemoryNetworkOptions;
  readonly disk?: MemoryDiskOptions;
}

/**
 * Creates a simulated world of hosts, fully determined by `seed`. The seed can be a number or a
 * random stream.
 */
export function memoryWorld(seed: number | Random, options: MemoryWorldOptions = {}): MemoryWorld {
  const rootRandom = typeof seed === 'number' ? seededRandom(seed) : seed;
  const clock = virtualClock();
  const network = memoryNetwork(clock, rootRandom.fork('network'), options.network);
  const hosts = new Map<string, MemoryHost>();
  return {
    clock,
    random: rootRandom.fork('world'),
    network,
    host: (name) =>
      hosts.getOrInsertComputed(name, () =>
        memoryHost(name, clock, network, rootRandom.fork(`host ${name}`), options.disk),
      ),
  };
}

function memoryHost(
  name: string,
  clock: VirtualClock,
  network: MemoryNetwork,
  random: Random,
  diskOptions: MemoryDiskOptions | undefined,
): MemoryHost {
  const disk = memoryDisk(clock, random.fork('disk'), diskOptions);
  const powerLossRandom = random.fork('power loss');
  const time = new HostTime();
  let process: VirtualProcess | null = null;
  const runningProcess = (): VirtualProcess => present(process, `no process is running on ${name}`);

  return {
    name,
    disk,
    start: (onUncaught) => {
      assert(process === null, `a process is already running on ${name}`);
      const started = clock.startProcess(name, time, onUncaught);
      process = started.process;
      network.powerOn(name);

      const port = network.host(name, process);
      return {
        clock: started.clock,
        disk: disk.port(process),
        files: disk.files(process, started.clock),
        network: port,
        sockets: network.sockets(name, started.process),
        requestServer: networkRequestServer(port),
        requestClient: networkRequestClient(port, started.clock),
        eventLoop: {
          wrapEvents: (enter) => {
            started.process.enter = enter;
          },
          onEnd: (listener) => {
            started.process.exitListeners.push(listener);
          },
          hold: clock.hold,
          block: (durationMs) => started.process.block(Math.ceil(durationMs * 1e6)),
        },
      };
    },

    crash: () => {
      runningProcess().kill();
      process = null;
      network.crash(name);
      disk.crash();
    },
    powerLoss: (extent) => {
      process?.kill();
      process = null;
      network.powerLoss(name);
      return disk.powerLoss(powerLossRandom, extent);
    },
    pause: () => runningProcess().pause(),
    resume: () => runningProcess().resume(),

    setClock: (change) => time.change(clock.nowNs(), change),
    readClock: () => ({ nowNs: time.nowNs(clock.nowNs()), wallMs: time.wallMs(clock.nowNs()) }),
    wallSkewMs: () => time.wallMs(clock.nowNs()) - clock.wallMs(),
  };
}
