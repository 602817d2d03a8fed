import express from 'express';
import multer from 'multer';

const app = express();
app.post('/', multer({ storage: multer.memoryStorage() }).single('file'), ({ file, body }, response) => {
  response.json({ name: file.originalname, size: file.size, body });
});
app.listen(3000, async () => {
  const body = new FormData();
  body.set('title', 'letters');
  body.set('file', new Blob(['x'.repeat(70_000)]), 'letters.txt');
  console.log(await (await fetch('http://127.0.0.1:3000', { method: 'POST', body })).json());
  process.exit();
});
