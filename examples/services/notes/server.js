// A service that keeps notes in a JSON file.
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { Low } from 'lowdb';
import { JSONFile } from 'lowdb/node';

const path = '/data/notes.json';

/** Each writer reads and writes the whole file. */
const writers = {
  lowdb: () => new JSONFile(path),
  'node-json-db': async () => {
    const { Config, JsonDB } = await import('node-json-db');
    const db = new JsonDB(new Config(path));
    const read = async () => ((await db.exists('/all')) ? db.getData('/all') : null);
    return { read, write: (data) => db.push('/all', data) };
  },
  'node-persist': async () => {
    const { default: storage } = await import('node-persist');
    await storage.init({ dir: '/data/notes' });
    return { read: () => storage.getItem('all'), write: (data) => storage.setItem('all', data) };
  },
  // The fix: this package syncs the new file before it renames it.
  'write-file-atomic': async () => {
    const { default: writeFileAtomic } = await import('write-file-atomic');
    return { read: () => new JSONFile(path).read(), write: (data) => writeFileAtomic(path, JSON.stringify(data)) };
  },
};

const db = new Low(await writers[process.env.WRITER](), { notes: [] });
await db.read();

createServer(async (request, response) => {
  if (request.method === 'POST') {
    const note = await text(request).catch(() => null);
    if (note !== null) {
      await db.update(({ notes }) => notes.push(JSON.parse(note)));
    }
  }
  response.end(JSON.stringify(request.method === 'POST' ? 'saved' : db.data.notes));
}).listen(process.env.PORT);
