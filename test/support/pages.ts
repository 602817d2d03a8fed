import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { needsProgram } from './needs.ts';

export const root = join(import.meta.dirname, '../..');

/** All documentation pages except the changelog, which may mention former behaviour. */
export const pagePaths = !needsProgram('git', '--version')
  ? []
  : execFileSync('git', ['ls-files', '*.md', ':!CHANGELOG.md'], { cwd: root, encoding: 'utf8' }).trim().split('\n');

export function pageAt(path: string): string {
  return readFileSync(join(root, path), 'utf8');
}

/** The inline code in a Markdown text, without code blocks. */
export function namesIn(text: string): string[] {
  return captured(withoutBlocks(text), /`([^`\n]+)`/g);
}

export function withoutBlocks(text: string): string {
  return text.replaceAll(block, '');
}

export function linesOfCode(text: string): string[] {
  return captured(text, block).flatMap((code) => code.split('\n'));
}

const block = /^```.*?\n(.*?)^```$/gms;

export function captured(text: string, pattern: RegExp): string[] {
  return [...text.matchAll(pattern)].map(([, name = '']) => name);
}

/** Extracts a list of names from a page. */
export type Listing = (page: string) => string[];

/** The names in the first columns of a table. `header` is the beginning of its header row. */
export function table(header: string, columns = 1): Listing {
  return (page) => rowsOf(page, header).flatMap((cells) => namesIn(cells.slice(0, columns).join()));
}

/** The cells of a table, row by row. */
export function rowsOf(page: string, header: string): string[][] {
  const [, ...rows] = after(page, `\n${header}`).split('\n');
  const end = rows.findIndex((row) => !row.startsWith('|'));
  // The first row is the line below the header.
  return rows.slice(1, end).map((row) => row.slice(1, -1).split(/(?<!\\)\|/));
}

/** The names between two phrases on a page, wherever its lines break. */
export function between(begin: string, end: string): Listing {
  return (page) => namesIn(after(withoutBlocks(page).replaceAll(/\s+/g, ' '), begin).split(end, 1).join());
}

/** Those of the given names that appear anywhere on the page. */
export function among(names: readonly string[]): Listing {
  return (page) => {
    const tokens = namesIn(page).flatMap((code) => code.split(/[^\w-]+/));
    return names.filter((name) => tokens.includes(name));
  };
}

function after(page: string, phrase: string): string {
  const index = page.indexOf(phrase);
  if (index < 0) {
    throw new Error(`the page does not have ${JSON.stringify(phrase)}`);
  }
  return page.slice(index + phrase.length);
}

/**
 * The targets of links and pictures, whether inline, by reference or in HTML, without those on
 * other sites.
 */
export function relativeLinksIn(text: string): string[] {
  const prose = withoutBlocks(text).replaceAll(/`[^`\n]*`/g, '');
  const patterns = [
    /\]\(([^)\s]+)(?: "[^"]*")?\)/g,
    /^\[[^\]^]+\]: +(\S+)/gm,
    /<[^>]*\b(?:href|src|srcset)="([^"]+)"/g,
  ];
  return patterns.flatMap((pattern) => captured(prose, pattern)).filter((link) => !/^\w+:/.test(link));
}
