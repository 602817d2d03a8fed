import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';
import type { MarkdownEnv, MarkdownRenderer } from 'vitepress';

/**
 * Makes links to files that are not pages work on the site. Files in `docs/`, such as pictures, are copied. Other files link to the
 * repository, or to a plain copy if its address is unknown.
 */
export class FileLinks {
  readonly #root: string;
  readonly #base: string;
  readonly #repository: string | undefined;
  /** The functions that write files into the built site, by their paths there. */
  readonly #outputs = new Map<string, (destination: string) => void>();

  constructor(root: string, base: string, repository: string | undefined) {
    this.#root = root;
    this.#base = base;
    this.#repository = repository;
  }

  rewriteIn(markdown: MarkdownRenderer): void {
    markdown.core.ruler.push('file-links', ({ tokens, env }) => {
      for (const token of tokens.flatMap(({ children }) => children ?? [])) {
        const link = token.type === 'link_open' ? token.attrGet('href') : null;
        const address = link === null ? null : this.#addressOf(link, (env as MarkdownEnv).path, markdown);
        if (address === null) {
          continue;
        }
        token.attrSet('href', address);
        // VitePress treats a link without a target as one to a page.
        if (address.startsWith(this.#base)) {
          token.attrSet('target', '_self');
        }
      }
    });
  }

  writeTo(site: string): void {
    for (const [path, write] of this.#outputs) {
      mkdirSync(dirname(join(site, path)), { recursive: true });
      write(join(site, path));
    }
  }

  /** Returns null for a link that VitePress handles. */
  #addressOf(link: string, page: string, { utils }: MarkdownRenderer): string | null {
    if (/^(\w+:|#|\/)/.test(link)) {
      return null;
    }
    const [name = '', anchor] = link.split('#');
    const file = resolve(dirname(page), decodeURI(name));
    if (!existsSync(file)) {
      throw new Error(`${relative(this.#root, page)} has a dead link: ${link}`);
    }
    const path = relative(this.#root, file);
    const isFolder = statSync(file).isDirectory();
    if (path.startsWith('docs/') && !isFolder) {
      return path.endsWith('.md') ? null : this.#add(path.slice('docs/'.length), (to) => cpSync(file, to));
    }
    if (this.#repository !== undefined) {
      return `${this.#repository}/${isFolder ? 'tree' : 'blob'}/HEAD/${path}${anchor === undefined ? '' : `#${anchor}`}`;
    }
    const text = isFolder ? readdirSync(file).join('\n') : readFileSync(file, 'utf8');
    return this.#add(`source/${path}.html`, (to) => writeFileSync(to, plainPage(path, utils.escapeHtml(text))));
  }

  #add(path: string, write: (destination: string) => void): string {
    this.#outputs.set(path, write);
    return this.#base + path;
  }
}

const plainPage = (title: string, html: string): string => `<!doctype html>
<html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width"><meta name="color-scheme" content="light dark">
<title>${title}</title><h1 style="font: bold 1rem system-ui">${title}</h1><pre style="white-space: pre-wrap">${html}</pre></html>
`;
