import { tmpdir } from 'node:os';
import fs from 'fs-extra';

process.chdir(await fs.mkdtemp(`${tmpdir()}/files-`));
await fs.outputJson('one/deep/a.json', { a: 1 });
await fs.copy('one', 'two', { preserveTimestamps: true });
await fs.move('two/deep', 'three/moved');
await fs.emptyDir('one');
console.log(await fs.readJson('three/moved/a.json'), (await fs.readdir('.', { recursive: true })).sort());
