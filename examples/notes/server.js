// A service that keeps notes in a JSON file.
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { Low } from 'lowdb';
import { JSONFile } from 'lowdb/node';
import writeFileAtomic from 'write-file-atomic';

const path = '/data/notes.json';
const file = new JSONFile(path);
// The correction: this package syncs the new file before it renames it.
if (process.env.WRITER === 'write-file-atomic') file.write = (data) => writeFileAtomic(path, JSON.stringify(data));

const db = new Low(file, { notes: [] });
await db.read();

createServer(async (request, response) => {
  if (request.method === 'POST') {
    const note = await text(request).catch(() => null);
    if (note !== null) await db.update(({ notes }) => notes.push(JSON.parse(note)));
  }
  response.end(JSON.stringify(request.method === 'POST' ? 'saved' : db.data.notes));
}).listen(process.env.PORT);
