import { readFileSync } from 'node:fs';
import { createServer, get } from 'node:https';

// run.mjs makes the certificate.
const [key, cert] = ['key.pem', 'certificate.pem'].map((name) => readFileSync(new URL(name, import.meta.url)));
createServer({ key, cert }, (request, response) => {
  response.end(`${request.socket.getProtocol()} ${request.url}`);
}).listen(3000, () => {
  get('https://localhost:3000/a', { ca: cert }, async (response) => {
    console.log(response.statusCode, String(Buffer.concat(await response.toArray())));
    process.exit();
  });
});
