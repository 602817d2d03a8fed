import { createServer, type IncomingMessage } from 'node:http';
import express from 'express';

const name: string = await new Promise((resolve) => setTimeout(() => resolve('top-level await'), 10));
const app = express();
app.get('/', (_request: IncomingMessage, response) => {
  response.end(name);
});
createServer(app).listen(3000, async () => {
  console.log(await (await fetch('http://127.0.0.1:3000')).text());
  process.exit();
});
