import cors from 'cors';
import express from 'express';
import helmet from 'helmet';

const app = express().use(helmet(), cors({ origin: 'http://shop.example' }));
app.listen(3000, async () => {
  const response = await fetch('http://127.0.0.1:3000', { method: 'OPTIONS' });
  const names = ['access-control-allow-origin', 'x-frame-options'];
  console.log(response.status, ...names.map((name) => response.headers.get(name)));
  process.exit();
});
