import compression from 'compression';
import express from 'express';

const app = express().use(compression({ threshold: 0 }));
app.get('/', (_request, response) => response.json({ text: 'x'.repeat(5000) }));
app.listen(3000, async () => {
  const response = await fetch('http://127.0.0.1:3000');
  console.log(response.headers.get('content-encoding'), (await response.json()).text.length);
  process.exit();
});
