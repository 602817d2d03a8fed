import { execFileSync } from 'node:child_process';
import { mkdtempSync, realpathSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { build } from 'rolldown';

/** The release with which this one must work in one cluster, and its newest wire protocol. */
export const previousRelease = { commit: '88866a64e', protocolVersion: 8 } as const;

const root = join(import.meta.dirname, '../..');

/**
 * Takes the previous release from the git history, and compiles the given modules of its `src/`,
 * such as `raft/index`, with all that they import. Returns a temporary folder that has them in
 * `dist/`. The caller removes it.
 */
export async function buildPreviousRelease(...modules: readonly string[]): Promise<string> {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), 'raft-chaos-previous-')));
  const archive = join(folder, 'release.tar');
  const paths = ['package.json', 'tsconfig.json', 'src'];
  execFileSync('git', ['archive', '--output', archive, previousRelease.commit, ...paths], { cwd: root });
  execFileSync('tar', ['-xf', archive], { cwd: folder });
  symlinkSync(join(root, 'node_modules'), join(folder, 'node_modules'));

  await build({
    cwd: folder,
    input: modules.map((name) => `src/${name}.ts`),
    platform: 'node',
    external: /^pure-rand/,
    output: { dir: 'dist', preserveModules: true, preserveModulesRoot: join(folder, 'src') },
  });
  return folder;
}
