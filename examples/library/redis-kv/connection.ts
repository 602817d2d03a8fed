import type { Socket } from 'node:net';
import { type Command, parseCommand, type Read } from './commands.ts';
import type { Replica } from './replica.ts';
import { failure, RequestParser } from './resp.ts';

/** The objects that serve the clients of a node. */
export interface Service {
  readonly replica: Replica;
  /** Returns the text of INFO, or of one of its sections. */
  readonly info: (section: string | null) => string;
}

/** The maximum size of the changes in one log message. */
const batchBytes = 256 * 1024;
/**
 * Limits for a client that sends commands faster than they are executed, or does not read the
 * replies. The node stops reading from it for a while.
 */
const maxQueuedCommands = 10_000;
const maxUnsentBytes = 16 * 1024 * 1024;

/**
 * Serves one client. Its commands are executed in order. Successive writes are combined into one
 * log message, and successive reads share one check that the node is up to date.
 */
export function serveClient(socket: Socket, service: Service): void {
  const parser = new RequestParser();
  const queue: Command[] = [];
  let working = false;
  let ended = false;

  const work = async (): Promise<void> => {
    working = true;
    while (queue.length > 0 && !socket.destroyed) {
      const isLast = queue[0]?.kind === 'quit';
      socket.write(await replyToNext(queue, service), 'latin1');
      if (isLast) {
        ended = true;
        socket.end();
        return;
      }
      if (socket.writableLength > maxUnsentBytes) {
        await drained(socket);
      }
    }
    working = false;
    socket.resume();
  };

  socket.on('data', (chunk: Buffer) => {
    if (ended) {
      return;
    }
    const { commands, error } = parser.parse(chunk);
    queue.push(...commands.map(parseCommand));
    if (error !== null) {
      ended = true;
      queue.push({ kind: 'quit', reply: failure(error) });
    }
    if (queue.length > maxQueuedCommands) {
      socket.pause();
    }
    // A rejection here would be a bug, and crashes the process.
    if (!working) {
      void work();
    }
  });
  // Ignore socket errors: the client is gone.
  socket.on('error', () => {});
}

/**
 * Removes the commands that can be executed as one batch from the queue, and resolves to their
 * replies.
 */
async function replyToNext(queue: Command[], service: Service): Promise<string> {
  const [next] = queue;
  switch (next?.kind) {
    case undefined:
      return '';
    case 'write':
      return service.replica.write(takeWrites(queue));
    case 'read':
      return service.replica.read(takeReads(queue));
    case 'reply':
    case 'quit':
      queue.shift();
      return next.reply;
    case 'info':
      queue.shift();
      return service.info(next.section);
  }
}

function takeWrites(queue: Command[]): readonly (readonly string[])[] {
  const batch: (readonly string[])[] = [];
  let bytes = 0;
  for (const command of queue) {
    if (command.kind !== 'write') {
      break;
    }
    bytes += command.argv.reduce((sum, argument) => sum + argument.length, 0);
    if (batch.length > 0 && bytes > batchBytes) {
      break;
    }
    batch.push(command.argv);
  }
  queue.splice(0, batch.length);
  return batch;
}

function takeReads(queue: Command[]): readonly Read[] {
  const end = queue.findIndex(({ kind }) => kind !== 'read');
  const batch = queue.splice(0, end < 0 ? queue.length : end);
  return batch.flatMap((command) => (command.kind === 'read' ? [command.read] : []));
}

function drained(socket: Socket): Promise<void> {
  return new Promise((resolve) => {
    socket.once('drain', resolve);
    socket.once('close', () => resolve());
  });
}
