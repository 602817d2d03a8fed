import { expect, it } from 'vitest';
import { sections } from '../../docs/.vitepress/sections.ts';
import { captured, pageAt, pagePaths } from '../support/pages.ts';

const pages = pagePaths.flatMap((path) => captured(path, /^docs\/(.*)/g));

// Without git, there is no list of pages.
it.runIf(pages.length > 0)('the sidebar lists every page once', () => {
  const listed = Object.values(sections).flatMap((section) => Object.keys(section));
  expect(['index.md', ...listed].sort()).toEqual([...pages].sort());
});

it.runIf(pages.length > 0)('the buttons of the home page lead to pages', () => {
  const links = captured(pageAt('docs/index.md'), /^ +link: \/(.*)$/gm);
  expect(links).not.toHaveLength(0);
  expect(links.filter((link) => !pages.includes(`${link}.md`))).toEqual([]);
});
