// A store that logs each request to an unsynced file, and saves its updates as STYLE says.
const fs = require('node:fs');
const { json } = require('node:stream/consumers');

fs.mkdirSync('/data', { recursive: true });
const log = fs.openSync('/data/debug.log', 'a');
const db = fs.openSync('/data/db', 'a');
const sync = (path) => fs.fsyncSync(fs.openSync(path, 'r'));
['/data/db', '/data', '/'].forEach(sync);

const lineOf = (update) => `${JSON.stringify([...update, process.env.API_TOKEN])}\n`;
const updates = fs
  .readdirSync('/data')
  .filter((name) => name.startsWith('db'))
  .flatMap((name) => fs.readFileSync(`/data/${name}`, 'utf8').match(/\[[^[\0]*?\]/g) ?? [])
  .map((line) => JSON.parse(line).slice(0, 2));

function replace(flush) {
  fs.writeFileSync('/data/new', updates.map(lineOf).join(''), { flush });
  fs.renameSync('/data/new', '/data/db');
}

function succeeds(call) {
  try {
    call();
    return true;
  } catch {
    return false;
  }
}
const writeWithRetry = (fd, line) => succeeds(() => fs.writeSync(fd, line)) || writeWithRetry(fd, line);
let canSync = true;

const styles = {
  'no-sync': (line) => fs.writeSync(db, line),
  'first-sync-only': (line) => {
    fs.writeSync(db, line);
    if (updates.length === 1) {
      fs.fsyncSync(db);
    }
  },
  'unawaited-sync': (line) => {
    fs.writeSync(db, line);
    fs.fsync(db, () => {});
  },
  'ignored-error': (line) => {
    writeWithRetry(db, line);
    if (canSync) {
      canSync = succeeds(() => fs.fsyncSync(db));
    }
  },
  'unread-wal': (line) => {
    fs.writeSync(db, line);
    fs.appendFileSync('/data/wal', line, { flag: 'as' });
  },
  'unsynced-contents': () => {
    replace(false);
    sync('/data');
  },
  'unsynced-rename': () => replace(true),
  'unsynced-creation': (line) => fs.writeFileSync(`/data/db${updates.length}`, line, { flush: true }),
  'in-memory': () => {},
};

function save(key, value) {
  updates.push([key, value]);
  styles[process.env.STYLE](lineOf([key, value]));
  return value;
}
const list = (key) => updates.filter(([other]) => other === key).map(([, value]) => value);
function dequeue() {
  const element = list('in').find((each) => !list('out').includes(each));
  return element === undefined ? null : save('out', element);
}
const transact = (...parts) => parts.map(([f, key, value]) => [f, key, f === 'r' ? list(key) : save(key, value)]);
const routes = {
  '/dequeue': dequeue,
  '/transact': transact,
  '/save': save,
  '/list': list,
  '/id': () => save('id', updates.length + 1),
};

require('node:http')
  .createServer(async (request, response) => {
    const args = await json(request);
    writeWithRetry(log, lineOf(args));
    response.end(JSON.stringify(routes[request.url](...args)));
  })
  .listen(process.env.PORT);
