import { readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { JSONFilePreset } from 'lowdb/node';

const path = `${tmpdir()}/db.json`;
const db = await JSONFilePreset(path, { notes: [] });
await Promise.all([1, 2, 3].map((note) => db.update(({ notes }) => notes.push(note))));
console.log(readFileSync(path, 'utf8'));
