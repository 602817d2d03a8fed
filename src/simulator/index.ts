/**
 * `raft-chaos/simulator`: simulated hosts with disks, clocks and a network, all in memory and in
 * virtual time. The same interfaces are implemented for real machines, so a program that uses only
 * these interfaces runs in both environments.
 */

export type { Callback, Outcome } from '../base/errors.ts';
export { ChaosError } from '../base/errors.ts';
export type { Clock, Timer } from '../base/ports/clock.ts';
export { sleep, toPromise } from '../base/ports/clock.ts';
export type {
  ClockChange,
  DelayDistribution,
  DiscardedChange,
  DiskChange,
  DiskFault,
  LinkCondition,
  LostWrite,
} from '../base/ports/conditions.ts';
export type { Disk, DiskFile } from '../base/ports/disk.ts';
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
} from '../base/ports/network.ts';
export type { Random } from '../base/random.ts';
export { realClock } from '../base/real/clock.ts';
export { realDisk } from '../base/real/disk.ts';
export { tcpNetwork } from '../base/real/network.ts';
export { httpRequestClient } from '../base/real/request-client.ts';
export { httpRequestServer } from '../base/real/request-server.ts';
export type { VirtualClock } from './world/clock.ts';
export { lostTransmission } from './world/connection.ts';
export type { MemoryDisk, MemoryDiskOptions } from './world/disk.ts';
export type { MemoryNetwork, MemoryNetworkOptions } from './world/network.ts';
export {
  type HostPorts,
  type MemoryHost,
  type MemoryWorld,
  type MemoryWorldOptions,
  memoryWorld,
} from './world/world.ts';
