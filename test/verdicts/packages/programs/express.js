import express from 'express';

const app = express().use(express.json());
app.post('/sum', (request, response) => response.json({ sum: request.body.a + request.body.b }));
app.use((_request, response) => response.status(404).end('nothing here'));
app.listen(3000, async () => {
  const headers = { 'content-type': 'application/json' };
  const sum = await fetch('http://127.0.0.1:3000/sum', { method: 'POST', headers, body: '{"a":1,"b":2}' });
  console.log(sum.status, await sum.json());
  const other = await fetch('http://127.0.0.1:3000/other');
  console.log(other.status, await other.text());
  process.exit();
});
