import { parentPort, workerData } from 'node:worker_threads';
import { present, unreachable } from '../../base/assert.ts';
import { seededRandom } from '../../base/random.ts';
import { dive } from '../depth-first.ts';
import { Expander } from '../expander.ts';
import { type FrontierEntry, FrontierReader, FrontierWriter } from '../frontier.ts';
import { isTooLarge } from '../search.ts';
import { defaultWalkDepth, statesPerCheck, Walker } from '../simulation.ts';
import { VisitedSet } from '../visited-set.ts';
import { loadModel } from './load-model.ts';
import type { Reply, Task, ThreadData } from './messages.ts';

/** The entry point of a search thread. Each thread has its own copy of the model and shares the visited set with the other threads. */
const { source, memory, segments, depth, seed } = workerData as ThreadData;
const port = present(parentPort, 'this runs in a thread');
const model = await loadModel(source, memory);
const visited = VisitedSet.of(segments);
const full: SharedArrayBuffer[] = [];
const stack: FrontierEntry[] = [];
const writer = new FrontierWriter((block) => full.push(block));
const walker = new Walker(model, seededRandom(seed), depth ?? defaultWalkDepth);

/** Adds a new state to the next level's block, or to the stack in a depth-first search. */
let push = (entry: FrontierEntry): void => writer.push(entry);
const expander = new Expander(model, visited, (entry) => push(entry), depth);

/** The number of states that a thread searches depth-first before handing its remaining work back for idle threads to pick up. */
const statesPerDive = 10_000;

port.on('message', (task: Task) => port.postMessage(perform(task)));

function perform(task: Task): Reply {
  let done: Partial<Reply> = {};
  let tooLarge = false;
  try {
    done = doneFor(task);
  } catch (thrown) {
    if (!isTooLarge(thrown)) throw thrown;
    tooLarge = true;
  }
  const { counts, trails } = task.type === 'walk' ? walker : { counts: expander.counts, trails: new Map() };
  const { sightings } = expander;
  return { counts, sightings, trails, blocks: full.splice(0), rest: null, walks: 0, tooLarge, ...done };
}

function doneFor(task: Task): Partial<Reply> {
  switch (task.type) {
    case 'expand':
      return { rest: expandBlock(new FrontierReader(task.block, task.from ?? undefined)) };
    case 'hand-over':
      writer.flush();
      return {};
    case 'dive':
      diveFrom(new FrontierReader(task.block));
      return {};
    case 'walk':
      return { walks: walker.walk(task.walks, statesPerCheck) };
    case 'take-segments':
      visited.take(task.segments);
      return {};
    default:
      return unreachable(task);
  }
}

function expandBlock(reader: FrontierReader): number | null {
  while (!reader.done) {
    const { position } = reader;
    if (!expander.expand(reader.next())) return position;
  }
  return null;
}

/**
 * Searches depth-first for about 10,000 states, then returns the unexpanded states to the main thread. The stack is split in half so that two threads
 * can continue the work. The older half is sent first.
 */
function diveFrom(reader: FrontierReader): void {
  push = (entry) => stack.push(entry);
  while (!reader.done) stack.push(reader.next());
  for (let left = statesPerDive; left > 0 && stack.length > 0 && !visited.isFull; left -= 100) {
    dive(expander, stack, 100);
  }
  const half = Math.ceil(stack.length / 2);
  for (const part of [stack.slice(0, half), stack.slice(half)]) {
    for (const entry of part) writer.push(entry);
    writer.flush();
  }
  stack.length = 0;
}
