import { setFlagsFromString } from 'node:v8';
import { describe, expect, it } from 'vitest';
import { assert } from '../../../src/base/assert.ts';
import { ByteReader, ByteWriter } from '../../../src/base/bytes.ts';
import { entries } from '../../../src/raft/codec/entries.ts';
import { beat, broadcastMany, led, three } from './scenes.ts';

setFlagsFromString('--allow-natives-syntax');
const haveSameClass = new Function('a', 'b', 'return %HaveSameMap(a, b)') as (a: object, b: object) => boolean;

/**
 * Functions of the protocol are compiled for each class of objects that they see, and with many
 * classes they are several times slower.
 */
describe('the hidden classes of V8', () => {
  it('are the same for entries that a leader made and for those that another node read', () => {
    const cluster = led(three);
    broadcastMany(cluster, 'a', 1);
    const { log } = cluster.state('a');
    const created = log.slice(log.first, log.last);
    const writer = new ByteWriter(1000);
    entries.write(writer, created);
    const read = entries.read(new ByteReader(writer.finish()));
    expect(created.map(({ kind }) => kind)).toEqual(['noop', 'message']);
    for (const [index, entry] of created.entries()) {
      expect(haveSameClass(entry, read[index] ?? {}), entry.kind).toBe(true);
    }
  });

  it('are the same for all states, and for all that a leader knows of its followers', () => {
    const cluster = led(three);
    broadcastMany(cluster, 'a', 1);
    beat(cluster, 'a');
    const [a, b, c] = three.map((name) => cluster.state(name));
    assert(a !== undefined && b !== undefined && c !== undefined && a.role.name === 'leader', 'a leads three nodes');
    expect([haveSameClass(a, b), haveSameClass(b, c), haveSameClass(b.role, c.role)]).toEqual([true, true, true]);
    const [own, ...others] = a.role.progress;
    expect(others.map((progress) => haveSameClass(progress, own ?? {}))).toEqual([true, true]);
  });
});
