import { createServer, request } from 'node:http';

const { NODE_NAME, NODES, PORT, LOG } = process.env;

/** Resolves to the body of the response. */
const post = (host, path, body) =>
  new Promise((resolve, reject) => {
    const sent = request({ host, port: PORT, method: 'POST', path }, async (response) => {
      const text = await textOf(response);
      if (response.statusCode === 200) {
        resolve(JSON.parse(text));
      } else {
        reject(new Error(text));
      }
    });
    sent.on('error', reject).end(JSON.stringify(body));
  });

const textOf = async (stream) => (await stream.setEncoding('utf8').toArray()).join('');

const sets = new Map();
const waiting = new Map();
const onCommit = ({ set, element }) => {
  sets.set(set, (sets.get(set) ?? new Set()).add(element));
  waiting.get(`${set} ${element}`)?.('committed');
};

const { startLog } = await import(`./log-${LOG}.js`);
const log = await startLog({ name: NODE_NAME, names: NODES.split(','), post, onCommit });

const handlers = {
  '/add': (entry) => post(log.leader(), '/leader/add', entry),
  '/read': (query) => post(log.leader(), '/leader/read', query),
  '/leader/add': async (entry) => {
    const isCommitted = new Promise((resolve) => waiting.set(`${entry.set} ${entry.element}`, resolve));
    await log.append(entry);
    return isCommitted;
  },
  '/leader/read': ({ set }) => [...(sets.get(set) ?? [])],
  ...log.handlers,
};

createServer(async (incoming, response) => {
  try {
    const result = await handlers[incoming.url](JSON.parse(await textOf(incoming)));
    response.end(JSON.stringify(result));
  } catch (error) {
    response.writeHead(503).end(error.message);
  }
}).listen(PORT);
