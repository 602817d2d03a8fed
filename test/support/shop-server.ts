import { createServer } from 'node:http';

const { LEDGER = '', PORT } = process.env;

/** Retries the request until the ledger responds. */
async function callLedger(request: RequestInit): Promise<string> {
  for (let attempt = 1; ; attempt++) {
    try {
      const response = await fetch(LEDGER, { ...request, signal: AbortSignal.timeout(300) });
      return await response.text();
    } catch (error) {
      if (attempt === 5) {
        throw error;
      }
    }
  }
}

createServer(async (request, response) => {
  try {
    let body = '';
    for await (const text of request.setEncoding('utf8')) {
      body += text;
    }
    const text = await callLedger(request.method === 'GET' ? {} : { method: 'POST', body: JSON.parse(body) });
    response.end(JSON.stringify(text.split('\n').slice(0, -1)));
  } catch (error) {
    response.writeHead(503).end(JSON.stringify(String(error)));
  }
}).listen(PORT);
