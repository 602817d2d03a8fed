// The entry point of a search thread. Each thread has its own copy of the model and shares the
// visited set with the other threads. It does one task at a time, and replies to each.
//
// To *expand* a state is to generate its successors. The frontier passes between threads in blocks
// of shared memory. The visited set consists of shared *segments*. When it is full, the main thread
// grows it and sends the new segments. A *walk* is a random path through the model.

import { parentPort, workerData } from 'node:worker_threads';
import { present, unreachable } from '../../base/assert.ts';
import { seededRandom } from '../../base/random.ts';
import { Expander } from '../expander.ts';
import { type FrontierEntry, FrontierReader, FrontierWriter } from '../frontier.ts';
import { isTooLarge } from '../search.ts';
import { defaultWalkDepth, statesPerCheck, Walker } from '../simulation.ts';
import { VisitedSet } from '../visited-set.ts';
import { loadModel } from './load-model.ts';
import type { Reply, Task, ThreadData } from './messages.ts';

const { source, memory, segments, depth, seed } = workerData as ThreadData;
const port = present(parentPort, 'this module must run in a worker thread');
const model = await loadModel(source, memory);

const visited = new VisitedSet(segments);
const fullBlocks: SharedArrayBuffer[] = [];
const stack: FrontierEntry[] = [];
const writer = new FrontierWriter((block) => fullBlocks.push(block));
const walker = new Walker(model, seededRandom(seed), depth ?? defaultWalkDepth);

const expander = new Expander(model, visited, addToFrontier, depth);
/** Set by the first depth-first task. A thread serves only one search. */
let isDepthFirst = false;

/** Adds a new state to the stack, or to the next level's block in a breadth-first search. */
function addToFrontier(entry: FrontierEntry): void {
  if (isDepthFirst) {
    stack.push(entry);
  } else {
    writer.push(entry);
  }
}

/**
 * The number of states that a thread searches depth-first before handing its remaining work back
 * for idle threads to pick up.
 */
const statesPerDfsTask = 10_000;
/** The number of states that a depth-first task expands between checks for a full visited set. */
const statesPerDfsBatch = 100;

port.on('message', (task: Task) => port.postMessage(handleTask(task)));

function handleTask(task: Task): Reply {
  let result: Partial<Reply> = {};
  // Set if the model's table of distinct local states and messages overflows.
  let tooLarge = false;
  try {
    result = runTask(task);
  } catch (thrown) {
    if (!isTooLarge(thrown)) {
      throw thrown;
    }
    tooLarge = true;
  }

  const { counts, walkPaths } = task.type === 'walk' ? walker : { counts: expander.counts, walkPaths: new Map() };
  const { discoveries } = expander;
  return {
    counts,
    discoveries,
    walkPaths,
    blocks: fullBlocks.splice(0),
    resumeAt: null,
    walks: 0,
    tooLarge,
    ...result,
  };
}

function runTask(task: Task): Partial<Reply> {
  switch (task.type) {
    case 'expand':
      return { resumeAt: expandBlock(new FrontierReader(task.block, task.from ?? undefined)) };
    case 'flush':
      writer.flush();
      return {};
    case 'dfs':
      searchDepthFirstFrom(new FrontierReader(task.block));
      return {};
    case 'walk':
      return { walks: walker.walk(task.walks, statesPerCheck) };
    case 'use-segments':
      visited.useSegments(task.segments);
      return {};
    default:
      return unreachable(task);
  }
}

/**
 * Expands a block's states. Returns the position at which to resume if the visited set filled up,
 * or else null.
 */
function expandBlock(reader: FrontierReader): number | null {
  while (!reader.done) {
    const { position } = reader;
    if (!expander.expand(reader.next())) {
      return position;
    }
  }
  return null;
}

/**
 * Searches depth-first for about 10,000 states, then returns the unexpanded states to the main
 * thread. The stack is split in half so that two threads can continue the work. The older half is
 * sent first.
 */
function searchDepthFirstFrom(reader: FrontierReader): void {
  isDepthFirst = true;
  while (!reader.done) {
    stack.push(reader.next());
  }

  let remaining = statesPerDfsTask;
  while (remaining > 0 && stack.length > 0 && !visited.isFull) {
    expandDepthFirst(expander, stack, statesPerDfsBatch);
    remaining -= statesPerDfsBatch;
  }

  const half = Math.ceil(stack.length / 2);
  for (const part of [stack.slice(0, half), stack.slice(half)]) {
    for (const entry of part) {
      writer.push(entry);
    }
    writer.flush();
  }
  stack.length = 0;
}

/**
 * Expands up to `count` states from the top of the stack. Stops early if the visited set is full.
 */
function expandDepthFirst(expander: Expander<unknown, unknown>, stack: FrontierEntry[], count: number): void {
  for (let remaining = count; remaining > 0; remaining--) {
    const entry = stack.pop();
    if (entry === undefined) {
      return;
    }
    if (!expander.expand(entry)) {
      stack.push(entry);
      return;
    }
  }
}
