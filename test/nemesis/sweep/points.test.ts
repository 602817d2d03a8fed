import { expect, it } from 'vitest';
import { seededRandom } from '../../../src/base/random.ts';
import { NodeEvents, simulatedBreakpoints } from '../../../src/cluster/sim/breakpoints.ts';
import { countPatterns, patternOf, pointsIn } from '../../../src/nemesis/sweep/points.ts';
import { scaled, testSeed } from '../../support/scale.ts';

it.each([
  ['rename /data/snap/0003-01f4.snap.db', 'rename /data/snap/0a11-ffff.snap.db', 'rename /data/snap/*.snap.db'],
  ['sync /data/snap/tmp8812', 'sync /data/snap/tmp5', 'sync /data/snap/tmp*'],
  ['create /js/S-R3F-PsKjGgTy/msgs/1.blk', 'create /js/S-R3F-a7Bc0dEf/msgs/22.blk', 'create /js/S-*/msgs/*.blk'],
  ['log Sat Jan 9 12:00:01 took 3ms', 'log Mon Feb 11 09:10:00 took 2.5ms', 'log * took *'],
  ['log {"ts":1,"msg":"saved snapshot","index":7}', 'log {"ts":2,"msg":"saved snapshot"}', 'log *saved snapshot*'],
  ['send #4 from port 2888 to 10.0.0.3', 'send #4 from port 2888 to 10.9.1.2', 'send #4 from port 2888 to *'],
])('gives %s the same name in another run', (event, later, name) => {
  expect([patternOf(event), patternOf(later)]).toEqual([name, name]);
});

it('gives every line a name that a breakpoint finds it by', async () => {
  const random = seededRandom(testSeed());
  const words = ['snap', 'n1', '0x1f', 'é', '-', ':', ' ', '*', '"msg":"', '{', 'Jan', 'tmp12', '.', 'x'.repeat(70)];
  for (let round = 0; round < scaled(500); round++) {
    const line = Array.from({ length: random.integer(1, 25) }, () => random.pick(words)).join('');
    const events = new NodeEvents();
    const event = patternOf(`log ${line}`);
    const watch = await simulatedBreakpoints(() => events).set('n1', { when: 'before', event }, () => {});
    events.emitOutput('before', line);
    expect(await watch.take(), event).toHaveLength(1);
    expect(event.length).toBeLessThanOrEqual(201);
  }
});

it('takes no line of a stack trace for a point', () => {
  expect([...countPatterns(['log failed', 'log  at Server.run(Server.java:12)', 'log ']).keys()]).toEqual([
    'log failed',
  ]);
});

it('has no point whose name would match every line', () => {
  expect([...countPatterns(['log 2027-01-09 12:00:01 42', 'log {"msg":"é"}']).keys()]).toEqual([]);
});

it('has a point before each event, after a rename, and in a file that takes several writes', () => {
  const small = ['create /d/a', 'write /d/a', 'rename /d/b'];
  const large = ['create /d/c', 'write /d/c', 'write /d/c'];
  expect(pointsIn('focus', [small, large]).map(({ when, event, count }) => `${when} ${event} ${count}`)).toEqual([
    'before create /d/a 1',
    'before rename /d/b 1',
    'after rename /d/b 1',
    'before create /d/c 1',
    'before write /d/c 2',
  ]);
});
