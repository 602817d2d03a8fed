// Sets in a log on one node, which an operator compacts. `bad-remove-first` has no log for an
// instant, and loses everything if it crashes just then. `bad-rename-anyway` replaces its log even
// if the disk had no space for the new one. `bad-leftover` takes the file of an interrupted
// compaction for its own.
import { closeSync, existsSync, fsyncSync, openSync, readFileSync, renameSync, unlinkSync, writeSync } from 'node:fs';
import { serve } from './serve.js';

const path = '/data/log';
// A torn entry lacks its closing bracket.
const entries = (existsSync(path) && readFileSync(path, 'utf8').match(/<[\w-]+=\d+>/g)) || [];

function writeAndSync(file, flags, text) {
  const descriptor = openSync(file, flags);
  if (text) {
    writeSync(descriptor, text);
  }
  fsyncSync(descriptor);
  closeSync(descriptor);
}

writeAndSync(path, 'a');
writeAndSync('/data', 'r');

serve({
  add(set, element) {
    const entry = `<${set}=${element}>`;
    writeAndSync(path, 'a', entry);
    entries.push(entry);
  },
  read: (set) =>
    entries.filter((entry) => entry.startsWith(`<${set}=`)).map((entry) => Number(entry.slice(set.length + 2, -1))),
  compact() {
    try {
      if (process.env.STYLE !== 'bad-leftover' || !existsSync(`${path}.new`)) {
        writeAndSync(`${path}.new`, 'w', entries.join(''));
      }
    } catch (error) {
      if (process.env.STYLE === 'bad-rename-anyway') {
        renameSync(`${path}.new`, path);
      }
      throw error;
    }
    if (process.env.STYLE === 'bad-remove-first') {
      unlinkSync(path);
    }
    renameSync(`${path}.new`, path);
    writeAndSync('/data', 'r');
    process.stdout.write(`compacted ${entries.length} entries\n`);
  },
});
