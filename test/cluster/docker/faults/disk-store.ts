import type { SystemDefinition } from '../../../../src/system/definition.ts';

/**
 * A server that keeps text in a file. `/synced/TEXT` and `/unsynced/TEXT` append to it,
 * `/replace/TEXT` overwrites its beginning, and each request returns the file or the code of an
 * error. `/cache/TEXT` appends to another file, which is among Python's caches, without a sync.
 * `/trace/TEXT` and `/bridge/TEXT` do the same with files of the harness.
 */
export const storeProgram = `
  const fs = require('node:fs');
  fs.appendFileSync('/tmp/text', '');
  require('node:http').createServer((request, response) => {
    const [, how, text] = request.url.split('/');
    response.setHeader('content-type', 'application/json');
    const others = { cache: '/tmp/__pycache__/cache', trace: '/data/trace.jsonl', bridge: '/var/lib/raft-chaos-bridge.json' };
    const path = others[how] ?? '/tmp/text';
    try {
      if (how === 'cache') fs.mkdirSync('/tmp/__pycache__', { recursive: true });
      const flag = how === 'replace' ? 'r+' : 'a';
      if (text) fs.writeFileSync(path, Buffer.from(text), { flag, flush: how !== 'unsynced' && !(how in others) });
      response.end(JSON.stringify(fs.readFileSync(path, 'utf8')));
    } catch (error) {
      response.end(JSON.stringify(error.code));
    }
  }).listen(8080);`;

export const store: SystemDefinition = {
  name: 'store',
  command: () => ['node', '-e', storeProgram],
  port: 8080,
  clients: { register: () => ({ read: async () => null, write: async () => undefined }) },
};

/** A wrapper for the program in `$0`. Like `pg_ctl`, it fails if its last child exists. */
export const withPidFile = `kill -0 "$(cat /tmp/pid)" && echo already running && exit 1
  node -e "$0" & echo $! > /tmp/pid; sync /tmp/pid /tmp; wait`;
