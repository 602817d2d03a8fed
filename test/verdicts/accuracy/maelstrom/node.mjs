import { createInterface } from 'node:readline';

/** The node's own name, and the names of the others. */
export const node = { id: '', peers: [] };
const callbacks = new Map();
let lastId = 0;

export function send(dest, body) {
  process.stdout.write(`${JSON.stringify({ src: node.id, dest, body })}\n`);
}

/** Resolves to the response, if one arrives. */
export function call(dest, body) {
  send(dest, { ...body, msg_id: ++lastId });
  return new Promise((resolve) => callbacks.set(lastId, resolve));
}

/**
 * Speaks Maelstrom's protocol. Each handler gets a request's body, and returns the fields of the
 * response, if it has any.
 */
export function serve(handlers) {
  createInterface({ input: process.stdin }).on('line', (line) => void handle(JSON.parse(line), handlers));
}

async function handle({ src, body }, handlers) {
  if (body.in_reply_to !== undefined) {
    return callbacks.get(body.in_reply_to)?.(body);
  }
  if (body.type === 'init') {
    Object.assign(node, { id: body.node_id, peers: body.node_ids.filter((id) => id !== body.node_id) });
  }
  const fields = await handlers[body.type]?.(body);
  if (body.msg_id !== undefined) {
    send(src, { type: `${body.type}_ok`, ...fields, in_reply_to: body.msg_id });
  }
}
