import { mkdtempSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import writeFileAtomic from 'write-file-atomic';

const folder = mkdtempSync(`${tmpdir()}/files-`);
const path = `${folder}/state.txt`;
writeFileAtomic.sync(path, 'first', { mode: 0o600 });
await Promise.all(['second', 'third'].map((text) => writeFileAtomic(path, text)));
console.log(readFileSync(path, 'utf8'), statSync(path).mode.toString(8), readdirSync(folder));
