// Sets on the disk of one node, with an empty file for each element. `bad-no-sync` loses elements
// in a power cut.
import { closeSync, fsyncSync, openSync, readdirSync, writeFileSync } from 'node:fs';
import { serve } from './serve.js';

function sync(path) {
  if (process.env.STYLE === 'bad-no-sync') {
    return;
  }
  const descriptor = openSync(path, 'r');
  try {
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
}

// A killed process may have left a file that is visible but not yet durable.
sync('/data');

serve({
  add(set, element) {
    const path = `/data/${set}=${element}`;
    writeFileSync(path, '');
    sync(path);
    sync('/data');
  },
  read: (set) =>
    readdirSync('/data')
      .filter((name) => name.startsWith(`${set}=`))
      .map((name) => Number(name.slice(set.length + 1))),
});
