import { describe, expect, it } from 'vitest';
import type { Connection } from '../../../src/base/ports/network.ts';
import { type Random, seededRandom } from '../../../src/base/random.ts';
import { encodeFrame, type Frame } from '../../../src/raft/transport/frames.ts';
import { type MemoryWorld, memoryWorld } from '../../../src/simulator/world/world.ts';
import { chunks, flipped, fuzzCount, joined, mutated, randomBytes, validFrames } from './fuzz.ts';
import { addressOf, forward, hello, numbersOf, pass, port, range, start } from './peers.ts';

const rounds = Math.ceil(fuzzCount / 500);
const noise = await validFrames(1000, 7);

/**
 * The frames of c, a peer of b, on one connection: true messages of these numbers, and a bad frame
 * before good ones.
 */
function validStream(random: Random, firstNumber: number): { readonly stream: Uint8Array; readonly numbers: number[] } {
  const numbers = range(firstNumber, firstNumber + random.integer(0, 5));
  const args = numbers.map((number): Frame => ({ kind: 'message', number, message: forward(number) }));
  const whole = [{ ...hello, from: 'c', address: addressOf('c') }, ...args].map((item) => encodeFrame(item));
  return { stream: joined(...whole, flipped(random.pick(noise), random), random.pick(noise)), numbers };
}

/**
 * Any bytes, frames out of turn, and a bad frame behind the good hello of d, and before good ones.
 */
function writeGarbage(random: Random): Uint8Array {
  const kind = random.integer(1, 3);
  if (kind === 1) {
    return randomBytes(random, random.integer(1, 300));
  }
  if (kind === 2) {
    return joined(mutated(random.pick(noise), random), ...range(1, 5).map(() => random.pick(noise)));
  }
  const greeting = encodeFrame({ ...hello, from: 'd', address: addressOf('d') });
  return joined(greeting, flipped(random.pick(noise), random), random.pick(noise));
}

function writeInChunks(connection: Connection, stream: Uint8Array, random: Random): void {
  for (const chunk of chunks(stream, random)) {
    connection.write(chunk);
  }
}

/** Node c replies to every connection with garbage, and sends these streams to b. */
function badPeer(world: MemoryWorld, random: Random) {
  const { network } = world.host('c').start();
  const silent = { opened: () => {}, received: () => {}, closed: () => {} };
  network.listen(
    { host: 'c', port },
    (connection) => {
      connection.observe({ ...silent, received: () => writeInChunks(connection, writeGarbage(random), random) });
    },
    () => {},
  );
  return (stream: Uint8Array): { closed: boolean } => {
    const visit = { closed: false };
    const connection = network.connect(
      { host: 'b', port },
      {
        ...silent,
        opened: () => writeInChunks(connection, stream, random),
        closed: () => {
          visit.closed = true;
        },
      },
    );
    return visit;
  };
}

describe('a transport that receives garbage', () => {
  it('closes the connection, keeps the valid messages before, and serves the others', async () => {
    const world = memoryWorld(1);
    const random = seededRandom(1);
    const a = start(world, 'a', ['b']);
    const b = start(world, 'b', ['a', 'c', 'd']);
    const send = badPeer(world, random.fork('answers'));
    await pass(world, 500);
    const output: number[] = [];
    for (let round = 1; round <= rounds; round++) {
      send(writeGarbage(random));
      await pass(world, 5);
      const { stream, numbers } = validStream(random, (output.at(-1) ?? 0) + 1);
      output.push(...numbers);
      const visit = send(stream);
      a.transport.send('b', forward(round));
      b.transport.send('a', forward(round));
      b.transport.send('c', forward(round));
      await pass(world, 5);
      expect(visit.closed, `round ${round}`).toBe(true);
    }
    const from = (id: string) => b.received.filter((item) => item.from === id).map(({ requestId }) => requestId);
    expect(from('a')).toEqual(range(1, rounds));
    expect(numbersOf(a)).toEqual(range(1, rounds));
    expect(from('c')).toEqual(output);
    expect(b.received).toHaveLength(rounds + output.length);
  });
});
