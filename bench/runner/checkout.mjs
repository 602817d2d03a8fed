import { mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { git, output, root } from './commands.mjs';

/** Compiles a commit in a temporary folder, and calls `use` with that folder. */
export function withCheckout(commit, use) {
  const folder = mkdtempSync(join(tmpdir(), 'raft-chaos-commit-'));
  try {
    const archive = join(folder, 'commit.tar');
    git('archive', '--output', archive, commit);
    output('tar', ['-xf', archive], folder);
    if (dependenciesOf(folder) === dependenciesOf(root)) {
      symlinkSync(join(root, 'node_modules'), join(folder, 'node_modules'));
    } else {
      output('npm', ['ci', '--ignore-scripts'], folder);
    }
    output('npm', ['run', '-s', 'tsc', '--', '-p', 'tsconfig.build.json', '--noCheck'], folder);
    return use(folder);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

function dependenciesOf(folder) {
  return JSON.stringify(JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')).dependencies);
}
