// Stores request keys in a file, using only synchronous calls. With SAVE=in-place, it overwrites the file, which is a bug.
import fs from 'node:fs';
import { createServer } from 'node:http';

const path = '/data/keys';
const keys = fs.existsSync(path) ? fs.readFileSync(path, 'utf8').split('\n').filter(Boolean) : [];

function sync(name) {
  const fd = fs.openSync(name, 'r');
  fs.fsyncSync(fd);
  fs.closeSync(fd);
}

function save() {
  const written = process.env.SAVE === 'in-place' ? path : `${path}.new`;
  fs.writeFileSync(written, keys.join('\n'));
  sync(written);
  if (written !== path) {
    fs.renameSync(written, path);
  }
  sync('/data');
}

createServer((request, response) => {
  try {
    if (request.method === 'POST') {
      keys.push(request.url.slice(1));
      save();
    }
  } catch (error) {
    console.log(`continuing after ${error.message}`);
    response.statusCode = 500;
  }
  response.end(JSON.stringify(keys));
}).listen(process.env.PORT);
