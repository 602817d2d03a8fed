// The example for pysyncobj, on any release.
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { defineSystem } from 'raft-chaos';
import example from '../../../../examples/rafts/pysyncobj/system.ts';

const root = join(import.meta.dirname, '../../../..');

export default defineSystem({
  ...example,
  options: { version: { summary: 'the release of pysyncobj', default: '0.3.17' } },
  image: ({ version }) => {
    const library = join(root, 'node_modules/.cache', `pysyncobj-${version}`);
    if (!existsSync(library)) {
      execFileSync('pip', ['install', '--target', library, `pysyncobj==${version}`]);
    }
    return {
      packages: ['python3'],
      files: { '/app/lib': library, '/app/server.py': join(root, 'examples/rafts/pysyncobj/server.py') },
      // In old releases, a new journal is too small for the first of the example's padded commands.
      run: ["sed -i 's/initialSize = 1024/initialSize = 4096/' /app/lib/pysyncobj/journal.py"],
    };
  },
});
