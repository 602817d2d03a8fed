// Sets that one node serves from memory, and appends to a journal that only a start reads.
// `bad-unreadable` writes a record that it cannot parse, and `bad-skipped` omits one.
// `bad-flush-at-exit` writes its records only on SIGTERM. `ok-synced` survives a power cut, while
// `bad-idle-sync` syncs its first records, and later ones only after two idle seconds.
import { appendFileSync, fsyncSync, openSync, readFileSync } from 'node:fs';
import { serve } from './serve.js';

const path = '/data/journal';
appendFileSync(path, '');
const records = readFileSync(path, 'utf8')
  .split('\n')
  .slice(0, -1)
  .map((line) => JSON.parse(line));

let buffered = '';
if (['ok-graceful', 'bad-flush-at-exit'].includes(process.env.STYLE)) {
  process.on('SIGTERM', () => {
    appendFileSync(path, buffered);
    process.exit(0);
  });
}

let sync = () => {};
if (['ok-synced', 'bad-idle-sync'].includes(process.env.STYLE)) {
  const file = openSync(path, 'r+');
  fsyncSync(file);
  fsyncSync(openSync('/data', 'r'));
  const idleTimer = setTimeout(() => fsyncSync(file), 2000);
  sync = () => (process.env.STYLE === 'ok-synced' || records.length < 5 ? fsyncSync(file) : idleTimer.refresh());
}

serve({
  add(set, element) {
    const line = `${JSON.stringify({ set, element })}\n`;
    const wrong = { 'bad-unreadable': line.slice(1), 'bad-skipped': '' }[process.env.STYLE];
    if (process.env.STYLE === 'bad-flush-at-exit') {
      buffered += line;
    } else {
      appendFileSync(path, records.length === 5 ? (wrong ?? line) : line);
    }
    sync();
    records.push({ set, element });
  },
  read: (set) => records.filter((record) => record.set === set).map(({ element }) => element),
});
