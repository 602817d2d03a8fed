import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';

const root = join(import.meta.dirname, '../..');

/**
 * Creates a project like that of a user in `folder`, and returns its path. It contains copies of
 * the given files and the package as npm would install it. Dependencies come from this repository.
 */
export function userProject(folder: string, files: readonly string[]): string {
  const project = join(folder, 'project');
  const installed = join(project, 'node_modules/raft-chaos');
  mkdirSync(installed, { recursive: true });
  symlinkSync(join(root, 'node_modules'), join(folder, 'node_modules'));
  const packed = execFileSync('npm', ['pack', '--ignore-scripts', '--silent', '--pack-destination', folder], {
    cwd: root,
  }).toString();
  execFileSync('tar', ['-xf', join(folder, packed.trim()), '-C', installed, '--strip-components=1']);
  for (const file of files) {
    cpSync(join(root, file), join(project, file));
  }
  return project;
}
