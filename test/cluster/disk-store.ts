import type { SystemDefinition } from '../../src/system/definition.ts';

/**
 * A server that keeps text in a file. `/synced/TEXT` and `/unsynced/TEXT` append to it, `/replace/TEXT` overwrites its beginning, and each request
 * returns the file or the code of an error.
 */
export const storeProgram = `
  const fs = require('node:fs');
  const path = '/tmp/text';
  fs.appendFileSync(path, '');
  require('node:http').createServer((request, response) => {
    const [, how, text] = request.url.split('/');
    response.setHeader('content-type', 'application/json');
    try {
      const flag = how === 'replace' ? 'r+' : 'a';
      if (text) fs.writeFileSync(path, Buffer.from(text), { flag, flush: how !== 'unsynced' });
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
