import { type Outcome, success } from '../../../src/base/errors.ts';
import type { Clock } from '../../../src/base/ports/clock.ts';
import { toKnownPeers } from '../../../src/raft/codec/directories.ts';
import type { Message } from '../../../src/raft/protocol/messages.ts';
import { encodeFrame, type Frame, protocolVersion, supportedProtocols } from '../../../src/raft/transport/frames.ts';
import type { IdentityStore } from '../../../src/raft/transport/peer-identities.ts';
import { PeerTransport } from '../../../src/raft/transport/peer-transport.ts';
import type { MemoryWorld } from '../../../src/simulator/world/world.ts';

export const port = 7000;

const sameDirectories = toKnownPeers(['a', 'b', 'c', 'd'].map((id) => [id, 0]));

/** An identity store that never fails. By default, a to d know each other and all have the id 0. */
export function directories(clock: Clock, directoryId = 0, knownPeers = sameDirectories): IdentityStore {
  return { directoryId, peers: knownPeers, saveCluster: (_met, done) => clock.soon(() => done(success(undefined))) };
}
const ms = 1e6;

/** A started transport and the events that it has reported. */
export interface Peer {
  readonly transport: PeerTransport;
  readonly received: { readonly from: string; readonly requestId: number; readonly id: string }[];
  readonly sent: string[];
  readonly dropped: string[];
  readonly noticed: string[];
  outcome: Outcome<void> | null;
}

/** A node. By default, every node runs on the host with its name, and is of this release. */
export function start(
  world: MemoryWorld,
  id: string,
  peers: readonly string[],
  boot = 1,
  host = id,
  { Transport = PeerTransport, protocols = supportedProtocols } = {},
): Peer {
  const { clock, network } = world.host(host).start();
  const listen = { host, port };
  const address = addressOf(host);
  const transport = new Transport(
    clock,
    network,
    { clusterId: 'cluster', id, boot, listen, address, protocols },
    directories(clock),
  );
  transport.setPeers(
    peers.map((peer) => ({ id: peer, address: addressOf(peer) })),
    0,
  );
  const peer: Peer = { transport, received: [], sent: [], dropped: [], noticed: [], outcome: null };
  const events = {
    onReceived: (from: string, message: Message, messageId: string) => {
      const requestId = message.kind === 'forward' ? (message.requests[0]?.requestId ?? -1) : -1;
      peer.received.push({ from, requestId, id: messageId });
    },
    onSent: (_to: string, _message: Message, messageId: string) => void peer.sent.push(messageId),
    onDropped: (_to: string, _message: Message, messageId: string) => void peer.dropped.push(messageId),
    onNotice: (description: string) => void peer.noticed.push(description),
  };
  transport.start(events, (outcome) => {
    peer.outcome = outcome;
  });
  return peer;
}

export function forward(requestId: number, byteCount = 10): Message {
  const request = { type: 'broadcast', payload: new Uint8Array(byteCount), stamp: null } as const;
  return { kind: 'forward', term: 1, requests: [{ requestId, request }] };
}

/** The first frame from node a to b. */
export const hello: Frame & { kind: 'hello' } = {
  kind: 'hello',
  version: protocolVersion,
  clusterId: 'cluster',
  from: 'a',
  to: 'b',
  boot: 1,
  address: 'a:7000',
  configurationIndex: 0,
  configurationTerm: 0,
  directoryId: 0,
  toDirectoryId: 0,
  clientAddress: null,
  incarnationIds: [],
  toIncarnation: null,
  logId: null,
  foundersId: null,
  leaseGrantMs: 0,
};

export function addressOf(id: string): string {
  return `${id}:${port}`;
}

export function bytesOf(...frames: readonly Frame[]): Uint8Array {
  return Uint8Array.from(frames.flatMap((frame) => [...encodeFrame(frame)]));
}

export function range(from: number, to: number): number[] {
  return Array.from({ length: to - from + 1 }, (_, index) => from + index);
}

export function numbersOf(peer: Peer): number[] {
  return peer.received.map(({ requestId }) => requestId);
}

export async function pass(world: MemoryWorld, forMs: number): Promise<void> {
  await world.clock.run(world.clock.nowNs() + forMs * ms);
}
