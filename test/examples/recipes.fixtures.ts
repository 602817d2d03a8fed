import { type ChildProcess, spawn } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { freeAddresses } from '../../examples/library/addresses.ts';

const root = join(import.meta.dirname, '../..');
const programs = readFileSync(join(root, 'docs/guides/recipes.md'), 'utf8').matchAll(/^```js (\S+)\n(.*?)^```$/gms);
export const sources = new Map([...programs].map(([, name = '', text = '']) => [name, text]));

/** Runs the programs of docs/guides/recipes.md in a temporary folder, and collects their output. */
export class Recipes {
  readonly lines: string[] = [];
  readonly #folder = mkdtempSync(join(tmpdir(), 'recipes-'));
  readonly #processes = new Map<string, ChildProcess>();

  static async create(): Promise<Recipes> {
    const recipes = new Recipes();
    const addresses = await freeAddresses(3);
    for (const [name, text] of sources) {
      const source = text.replace(/127\.0\.0\.1:700(\d)/g, (_, number) => addresses[number - 1] ?? '');
      writeFileSync(join(recipes.#folder, name), source);
    }
    mkdirSync(join(recipes.#folder, 'node_modules'));
    symlinkSync(root, join(recipes.#folder, 'node_modules/raft-chaos'));
    const sqlite = 'node_modules/node-sqlite3-wasm';
    symlinkSync(join(root, sqlite), join(recipes.#folder, sqlite));
    return recipes;
  }

  start(program: string, node: string, ...args: string[]): void {
    const child = spawn(process.execPath, [program, node, ...args], { cwd: this.#folder });
    this.#processes.set(node, child);
    child.stdout.on('data', (text) => this.lines.push(...String(text).trim().split('\n')));
    child.stderr.on('data', (text) => this.lines.push(`error of ${node}: ${text}`));
  }

  async kill(node: string): Promise<void> {
    const child = this.#processes.get(node);
    const exited = new Promise((resolve) => child?.once('exit', resolve));
    child?.kill('SIGKILL');
    await exited;
    this.#processes.delete(node);
  }

  /** Waits until `count` lines match, and returns their capture groups. */
  async waitForLines(pattern: RegExp, count: number): Promise<string[][]> {
    for (;;) {
      const matches = this.lines.map((line) => pattern.exec(line)).filter((match) => match !== null);
      if (matches.length >= count) {
        return matches.map((match) => match.slice(1));
      }
      await sleep(20);
    }
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#processes.keys()].map((node) => this.kill(node)));
    rmSync(this.#folder, { recursive: true });
  }
}
