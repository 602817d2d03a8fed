// A service that prints its configuration, so that tests can see whether a setting has reached it.
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { createRequire } from 'node:module';

const { NODE_NAME, PORT, GREETING, PRINT, CRASH, HANG, ROLE, RUN, ADD_ON, FAIL, WAL_BYTES } = process.env;
const print = (line) => process.stdout.write(`${line}\n`);
const isFirstStart = !existsSync('/data/kept.txt');
for (const name of ['kept.txt', 'dropped.txt', 'kept-n1:80']) {
  writeFileSync(`/data/${name}`, name);
}
if (WAL_BYTES !== undefined) {
  writeFileSync('/data/wal', Buffer.alloc(Number(WAL_BYTES)));
}
const file = existsSync('/etc/probe.conf') ? readFileSync('/etc/probe.conf', 'utf8') : 'none';
print(`args ${process.argv.slice(2)}; greeting ${GREETING}; file ${file}; port ${PORT}`);
if (PRINT !== undefined) {
  print(PRINT);
}
if (RUN !== undefined) {
  print(`status ${spawnSync(RUN).status}`);
}
if (ADD_ON !== undefined) {
  print(`sum ${createRequire(import.meta.url)(ADD_ON).add(1, 2)}`);
}
if (CRASH === 'at-start') {
  throw new Error(`${NODE_NAME} lost a race`);
}

const sets = new Map();
let requests = 0;
const server = createServer((request, response) => {
  const [, route, key, value] = request.url.split('/');
  if (route === 'note') {
    print(`note ${key}`);
  }
  if (route === 'add') {
    setTimeout(() => sets.set(key, [...(sets.get(key) ?? []), Number(value)]), 200);
  }
  if (route === 'id' && ++requests === 5 && CRASH === 'once' && isFirstStart) {
    process.exit(1);
  }
  if (route === 'id' && requests > 3 && HANG === 'later') {
    return;
  }
  if (route === 'id' && !isFirstStart && HANG === 'after-restart') {
    return;
  }
  if (route === 'id' && FAIL !== undefined && requests % 2 === 0) {
    response.statusCode = Number(FAIL);
  }
  response.setHeader('content-type', 'application/json');
  response.end(JSON.stringify(route === 'set' ? (sets.get(key) ?? []) : `${NODE_NAME}-${Math.random()}`));
});
if (ROLE === undefined) {
  server.listen(Number(PORT));
}
if (ROLE === 'worker') {
  setInterval(() => CRASH === 'later' && process.exit(1), 1000);
}
