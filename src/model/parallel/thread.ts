// The entry point of a search thread. Each thread has its own copy of the model and shares the
// visited set with the other threads. It does one task at a time, and replies to each.
//
// To *expand* a state is to generate its successors. The frontier passes between threads in blocks
// of shared memory. The visited set consists of shared *segments*. When it is full, the main thread
// grows it and sends the new segments.

import { parentPort, workerData } from 'node:worker_threads';
import { present, unreachable } from '../../base/assert.ts';
import { Expander } from '../expander.ts';
import { FrontierReader, FrontierWriter } from '../frontier.ts';
import { isTooLarge } from '../search.ts';
import { VisitedSet } from '../visited-set.ts';
import { loadModel } from './load-model.ts';
import type { Reply, Task, ThreadData } from './messages.ts';

const { source, memory, segments, depth } = workerData as ThreadData;
const port = present(parentPort, 'this module must run in a worker thread');
const model = await loadModel(source, memory);

const visited = new VisitedSet(segments);
const fullBlocks: SharedArrayBuffer[] = [];
const writer = new FrontierWriter((block) => fullBlocks.push(block));
const expander = new Expander(model, visited, (entry) => writer.push(entry), depth);

port.on('message', (task: Task) => port.postMessage(handleTask(task)));

function handleTask(task: Task): Reply {
  let resumeAt: number | null = null;
  // Set if the model's table of distinct local states and messages overflows.
  let tooLarge = false;
  try {
    resumeAt = runTask(task);
  } catch (thrown) {
    if (!isTooLarge(thrown)) {
      throw thrown;
    }
    tooLarge = true;
  }

  const { counts, discoveries } = expander;
  return { counts, discoveries, blocks: fullBlocks.splice(0), resumeAt, tooLarge };
}

/** Returns `Reply.resumeAt`. */
function runTask(task: Task): number | null {
  switch (task.type) {
    case 'expand':
      return expandBlock(new FrontierReader(task.block, task.from ?? undefined));
    case 'flush':
      writer.flush();
      return null;
    case 'use-segments':
      visited.useSegments(task.segments);
      return null;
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
