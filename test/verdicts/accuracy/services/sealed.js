// Hands out ids, but like Vault only after an operator has initialized it once, and has unsealed
// it after each start. The style `bad-new-key` forgets its key when it restarts, and
// `ok-slow` takes 40 s to unseal.
import { createHash, randomUUID } from 'node:crypto';
import fs from 'node:fs';
import { createServer } from 'node:http';

const hashFile = '/data/key-hash';
const hash = (key) => createHash('sha256').update(key).digest('hex');
let isSealed = true;

if (process.env.STYLE === 'bad-new-key' && fs.existsSync(hashFile)) {
  fs.writeFileSync(hashFile, hash(randomUUID()));
}

function handle(method, key) {
  if (method === 'init') {
    if (fs.existsSync(hashFile)) {
      return [400, 'already initialized'];
    }
    const newKey = randomUUID();
    fs.writeFileSync(hashFile, hash(newKey), { flush: true });
    return [200, newKey];
  }
  if (fs.readFileSync(hashFile, 'utf8') !== hash(key)) {
    return [403, 'wrong key'];
  }
  if (method === 'unseal') {
    console.log(`unsealed with ${key}`);
    setTimeout(() => (isSealed = false), process.env.STYLE === 'ok-slow' ? 40_000 : 0);
  }
  return isSealed && method !== 'unseal' ? [503, 'sealed'] : [200, randomUUID()];
}

createServer((request, response) => {
  const [, method, key = ''] = request.url.split('/');
  const [status, body] = handle(method, key);
  // Initializing takes longer than a client's request may.
  setTimeout(() => response.writeHead(status).end(JSON.stringify(body)), method === 'init' ? 2500 : 0);
}).listen(process.env.PORT);
