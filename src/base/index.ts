/**
 * `raft-chaos/simulator`: simulated hosts with disks, clocks and a network, all in memory and in virtual time. The same interfaces are implemented
 * for real machines, so a program that uses only these interfaces runs in both environments.
 */
export type { Clock, Timer } from './clock.ts';
export { nowMs, promised, sleep } from './clock.ts';
export type {
  ClockChange,
  Delays,
  DiskCounters,
  DiskImpairment,
  DiskOperationKind,
  LinkCondition,
  LinkTraffic,
} from './conditions.ts';
export type { DirectoryLock, Disk, DiskFile } from './disk.ts';
export type { Callback, Outcome } from './errors.ts';
export { ChaosError } from './errors.ts';
export type { VirtualClock } from './memory/clock.ts';
export { lostTransmission } from './memory/connection.ts';
export type { DiskFate, MemoryDisk, MemoryDiskOptions } from './memory/disk.ts';
export type { DiskOperation } from './memory/file-calls.ts';
export type { MemoryNetwork, MemoryNetworkOptions } from './memory/network.ts';
export {
  type HostPorts,
  type MemoryHost,
  type MemoryWorld,
  type MemoryWorldOptions,
  memoryWorld,
} from './memory/world.ts';
export type {
  Address,
  ApiHandler,
  ApiRequest,
  ApiResponse,
  Connection,
  ConnectionEvents,
  Listener,
  Network,
  RequestClient,
  RequestServer,
} from './network.ts';
export type { Random } from './random.ts';
export { realClock } from './real/clock.ts';
export { realDisk } from './real/disk.ts';
export { tcpNetwork } from './real/network.ts';
export { httpRequestClient } from './real/request-client.ts';
export { httpRequestServer } from './real/request-server.ts';
export type { Socket, SocketEvents, Sockets } from './sockets.ts';
