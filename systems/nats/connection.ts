// Requests to one NATS server. They implement the protocol directly, to avoid hidden retries.

import { once } from 'node:events';
import { connect } from 'node:net';
import { createInterface } from 'node:readline';
import type { TestedNode } from 'raft-chaos';

/** The fields of JetStream's responses that the module reads. */
interface ApiResponse {
  readonly error?: { readonly description: string };
  readonly seq?: number;
  readonly streams?: readonly string[] | null;
  readonly state?: { readonly subjects?: Readonly<Record<string, number>> };
}

interface Reply {
  /** Empty unless it replaces a response, such as `503` if no server has the stream. */
  readonly status: string;
  readonly headers: ReadonlyMap<string, string>;
  readonly body: string;
}

interface Login {
  readonly user: string;
  readonly pass: string;
}

const endOfBatch = /^(204|404)/;

/** Opens a connection for one request at a time. */
export async function open(node: TestedNode, login?: Login) {
  const { publish, nextReply, close } = await openInbox(node, login);

  const request = async (subject: string, payload: unknown): Promise<ApiResponse> => {
    publish(subject, payload);
    const { status, body } = await nextReply();
    if (status !== '') {
      throw new Error(`status ${status}`);
    }
    const response: ApiResponse = JSON.parse(body);
    if (response.error !== undefined) {
      throw new Error(response.error.description);
    }
    return response;
  };

  /** Resolves to a replica's next messages of a subject, starting at the sequence number `seq`. */
  const directGet = async (stream: string, subject: string, seq: number) => {
    publish(`$JS.API.DIRECT.GET.${stream}`, { seq, next_by_subj: subject, batch: 200 });
    const messages: { sequence: number; body: string }[] = [];
    for (;;) {
      const { status, headers, body } = await nextReply();
      if (endOfBatch.test(status)) {
        return messages;
      }
      if (status !== '') {
        throw new Error(`status ${status}`);
      }

      // Replies from another server may be dropped on the way, so each names its predecessor.
      // Before version 2.11 there are no batches, and this header is missing.
      const previous = headers.get('Nats-Last-Sequence');
      if (Number(previous ?? 0) !== (messages.at(-1)?.sequence ?? 0)) {
        throw new Error('a part of the batch did not arrive');
      }
      messages.push({ sequence: Number(headers.get('Nats-Sequence')), body });
      if (previous === undefined) {
        return messages;
      }
    }
  };

  return { request, directGet, close };
}

/** Sends a request with a timeout, because servers without a leader may never respond. */
export async function requestOnce(
  node: TestedNode,
  subject: string,
  payload: object,
  login?: Login,
): Promise<ApiResponse> {
  const { request, close } = await open(node, login);
  const timer = setTimeout(close, 4000);
  return request(subject, payload).finally(() => {
    clearTimeout(timer);
    close();
  });
}

/** Opens a connection that receives only the replies to the latest message that it published. */
async function openInbox({ host, port }: TestedNode, login: Login | undefined) {
  const socket = connect({ host, port, noDelay: true });
  await once(socket, 'connect');
  const reader = createInterface({ input: socket, crlfDelay: Infinity });
  // A reader is not closed automatically when its socket is destroyed.
  socket.on('close', () => reader.close());
  const lines = reader[Symbol.asyncIterator]();
  const nextLine = async (): Promise<string> => {
    const { done, value } = await lines.next();
    if (done) {
      throw new Error('the connection was closed');
    }
    return value;
  };

  const inbox = `inbox.${crypto.randomUUID()}`;
  let requests = 0;
  const options = { verbose: false, headers: true, no_responders: true, ...login };
  socket.write(`CONNECT ${JSON.stringify(options)}\r\nSUB ${inbox}.* 1\r\n`);
  const publish = (subject: string, payload: unknown): void => {
    const text = JSON.stringify(payload);
    socket.write(`PUB ${subject} ${inbox}.${++requests} ${text.length}\r\n${text}\r\n`);
  };

  const nextReply = async (): Promise<Reply> => {
    for (;;) {
      const [verb, to] = (await nextLine()).split(' ');
      if (verb === 'PING') {
        socket.write('PONG\r\n');
      }
      if (to === `${inbox}.${requests}`) {
        return readReply(nextLine, verb === 'HMSG');
      }
    }
  };
  return { publish, nextReply, close: () => void socket.destroy() };
}

async function readReply(nextLine: () => Promise<string>, hasHeaders: boolean): Promise<Reply> {
  const headers = new Map<string, string>();
  if (!hasHeaders) {
    return { status: '', headers, body: await nextLine() };
  }
  const status = (await nextLine()).slice('NATS/1.0 '.length);
  for (let line = await nextLine(); line !== ''; line = await nextLine()) {
    const [name = '', value = ''] = line.split(': ');
    headers.set(name, value);
  }
  return { status, headers, body: await nextLine() };
}
