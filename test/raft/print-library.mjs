// Prints a hash of the compiled Raft library in `dist/` of the working directory.

import { createHash } from 'node:crypto';
import { globSync, readFileSync } from 'node:fs';

const hash = createHash('sha256');
for (const file of globSync('dist/raft/**/*.js').sort()) {
  hash.update(readFileSync(file));
}
process.stdout.write(`library ${hash.digest('hex')}\n`);
