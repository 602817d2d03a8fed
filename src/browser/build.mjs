import { cpSync, existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'rolldown';

const source = import.meta.dirname;
const target = join(source, '../../dist/browser');

/**
 * Each folder with a `main.ts` has the script of one kind of page. It is bundled into a single
 * file, which `readBrowserAsset` reads.
 */
const pages = readdirSync(source).filter((name) => existsSync(join(source, name, 'main.ts')));

await build(
  pages.map((name) => ({
    input: join(source, name, 'main.ts'),
    platform: 'browser',
    output: { file: join(target, `${name}.js`), format: 'iife', name: 'raftChaos', minify: true },
  })),
);
cpSync(join(source, 'styles'), target, { recursive: true });
