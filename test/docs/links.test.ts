import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { anchorOf } from '../../docs/.vitepress/sections.ts';
import { captured, pageAt, pagePaths, relativeLinksIn, root, withoutBlocks } from '../support/pages.ts';

/** The anchors of a page's headings. A repeated heading gets a number. */
function anchorsIn(text: string): string[] {
  const headings = captured(withoutBlocks(text), /^#+ (.*)$/gm);
  const anchors = headings.map((heading) => anchorOf(heading.replaceAll(/\]\([^)]*\)/g, '')));
  return anchors.map((anchor, index) => {
    const earlier = anchors.slice(0, index).filter((other) => other === anchor).length;
    return earlier === 0 ? anchor : `${anchor}-${earlier}`;
  });
}

function isAlive(link: string, page: string): boolean {
  const [file = '', anchor] = decodeURI(link).split('#');
  const target = file === '' ? page : join(dirname(page), file);
  if (target.startsWith('..') || !existsSync(join(root, target))) {
    return false;
  }
  return anchor === undefined || (target.endsWith('.md') && anchorsIn(pageAt(target)).includes(anchor));
}

it.each([...pagePaths, 'CHANGELOG.md'])('%s links to files, headings and pictures that exist', (page) => {
  expect(relativeLinksIn(pageAt(page)).filter((link) => !isAlive(link, page))).toEqual([]);
});

it('finds dead links of every form, and none in code', () => {
  const text = '[a](no.md) ![b](no.png "b") [c](#no) [d](#tests) `[e](code)` <img src="no.svg">\n[f]: ../LICENSE#no';
  const dead = relativeLinksIn(text).filter((link) => !isAlive(link, '.github/CONTRIBUTING.md'));
  expect(dead).toEqual(['no.md', 'no.png', '#no', '../LICENSE#no', 'no.svg']);
});

it('takes no comment in a code block for a heading, and numbers repeated headings', () => {
  expect(anchorsIn("# A run's `folder`\n```sh\n# comment\n```\n## Use\n## Use")).toEqual([
    'a-runs-folder',
    'use',
    'use-1',
  ]);
});

it('messages and comments cite pages and headings that exist', () => {
  const citation = /(?:"([A-Z][^"\n]*)" (?:in|of) )?(docs\/[\w/-]+\.md(?:#[\w-]+)?)/g;
  const dead = ['src', 'systems'].flatMap((folder) =>
    readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' })
      .filter((name) => name.endsWith('.ts'))
      .flatMap((name) => [...readFileSync(join(root, folder, name), 'utf8').matchAll(citation)])
      .map(([, heading, page]) => (heading === undefined ? page! : `${page}#${anchorOf(heading)}`))
      .filter((link) => !isAlive(link, 'README.md')),
  );
  expect(dead).toEqual([]);
});
