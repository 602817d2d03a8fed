import { tmpdir } from 'node:os';
import sqlite from 'node-sqlite3-wasm';

const path = `${tmpdir()}/shop.sqlite`;
const db = new sqlite.Database(path);
db.exec('CREATE TABLE items (amount INTEGER, token BLOB DEFAULT (randomblob(8)), at DEFAULT CURRENT_TIMESTAMP)');
for (const amount of [1, 2, 3]) {
  db.run('INSERT INTO items (amount) VALUES (?)', [amount]);
}
db.exec('BEGIN; DELETE FROM items; ROLLBACK');
db.close();
console.log(new sqlite.Database(path).all('SELECT amount FROM items'));
