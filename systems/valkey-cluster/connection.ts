// Requests to one Valkey server. ioredis's own cluster client would choose the server, and retry.

import { Redis } from 'ioredis';
import type { TestedNode } from 'raft-chaos';
import type { SlotRange } from './slots.ts';

export type Address = Pick<TestedNode, 'host' | 'port'>;

/** A line of `CLUSTER NODES`: what the server that was asked knows of one node. */
export interface Peer {
  readonly id: string;
  /** Empty for the server itself, until another node has contacted it. */
  readonly host: string;
  readonly isSelf: boolean;
  /** Whether the server cannot reach it, or a majority of the primaries has said so. */
  readonly isFailing: boolean;
  /** The id of the shard's primary. That of a primary is its own. */
  readonly primaryId: string;
  /** The configuration epoch, which rises when a primary takes over slots. */
  readonly epoch: number;
  /** Empty for a replica. */
  readonly slots: readonly SlotRange[];
}

const requestTimeoutMs = 4000;

/** Opens a connection that is not restored once it breaks. */
export async function connect({ host, port }: Address, commandTimeout?: number) {
  const redis = new Redis({
    host,
    port,
    commandTimeout,
    lazyConnect: true,
    retryStrategy: () => null,
    enableReadyCheck: false,
    replyMapping: 'resp3',
  });
  // `connect` only says that the connection is closed. The event has the reason.
  let cause: unknown;
  redis.on('error', (error) => {
    cause = error;
  });
  await redis.connect().catch((error) => Promise.reject(cause ?? error));
  return redis;
}

/** Sends one command on a connection of its own. */
export async function request<Reply = string>(address: Address, name: string, ...args: (string | number)[]) {
  const redis = await connect(address, requestTimeoutMs);
  return (await redis.call(name, ...args).finally(() => redis.disconnect())) as Reply;
}

export async function peersOf(address: Address): Promise<Peer[]> {
  return parsePeers(await request(address, 'CLUSTER', 'NODES'));
}

export function parsePeers(clusterNodes: string): Peer[] {
  return clusterNodes
    .trim()
    .split('\n')
    .map((line) => {
      const [id = '', address = '', flags = '', primaryId = '', , , epoch, , ...slots] = line.split(' ');
      return {
        id,
        host: address.slice(0, address.indexOf(':')),
        isSelf: /\bmyself\b/.test(flags),
        isFailing: /\bfail\b/.test(flags),
        primaryId: primaryId === '-' ? id : primaryId,
        epoch: Number(epoch),
        // An entry in brackets is a slot that is being moved with SETSLOT.
        slots: slots.filter((entry) => !entry.startsWith('[')).map(parseRange),
      };
    });
}

function parseRange(entry: string): SlotRange {
  const [first, last = first] = entry.split('-');
  return [Number(first), Number(last)];
}

export function selfIn(peers: readonly Peer[]): Peer {
  return peers.find(({ isSelf }) => isSelf)!;
}

/** The primary of the server's own shard, if it knows that node. */
export function primaryIn(peers: readonly Peer[]): Peer | undefined {
  return peers.find(({ id }) => id === selfIn(peers).primaryId);
}
