/**
 * The published service Webdis 0.1.9, which offers Redis over HTTP. Both are Debian's packages.
 *
 *   npx raft-chaos run --system examples/webdis.ts
 *
 * With a client that trusts every response (`--option responses=trusted`), reads have been stale. The likely cause is that a late response goes to another
 * client, so by default this module's client rejects responses without its request id.
 *
 * `--option appendonly=no` plants a bug: Redis keeps no append-only file, and loses acknowledged requests when it is killed.
 */
import { randomUUID } from 'node:crypto';
import { defineSystem, redis } from 'raft-chaos';

export default defineSystem({
  name: 'webdis',
  image: { packages: ['webdis'] },
  command: () => ['webdis', '/etc/webdis.json'],
  files: () => ({ '/etc/webdis.json': JSON.stringify({ redis_host: 'db', http_port: 7379, logfile: '/dev/stderr' }) }),
  port: 7379,
  nodes: 2,
  options: {
    appendonly: { summary: 'whether Redis keeps an append-only file', default: 'yes', values: ['yes', 'no'] },
    responses: { summary: 'whether request ids are verified', default: 'checked', values: ['checked', 'trusted'] },
  },
  dependencies: {
    db: {
      ...redis({ appendonly: 'yes', appendfsync: 'always' }),
      command: (_, { options }) => [
        ...['redis-server', '--dir', '/data', '--protected-mode', 'no'],
        ...['--appendfsync', 'always', '--appendonly', `${options['appendonly']}`],
      ],
    },
  },
  clients: {
    requests: (node, { options }) => {
      const send = async (command: string, args: string) => {
        // With `jsonp`, the response is `ID({ "COMMAND": result });`.
        const id = randomUUID();
        const response = await fetch(`http://${node.host}:${node.port}/${command}/${args}?jsonp=${id}`);
        const text = await response.text();
        if (!response.ok) throw new Error(`status ${response.status}`);
        if (options.responses === 'checked' && !text.startsWith(id)) throw new Error('mismatched request id');
        const result = JSON.parse(text.slice(id.length + 1, text.lastIndexOf(')')))[command];
        // A Redis error has the status 200, and the result `[false, message]`.
        if (result === undefined || result[0] === false) throw new Error(text);
        return result;
      };
      return { request: (key) => send('RPUSH', `orders/${key}`), effects: () => send('LRANGE', 'orders/0/-1') };
    },
  },
});
