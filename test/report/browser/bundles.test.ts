import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { readBrowserAsset } from '../../../src/base/real/browser-asset.ts';

const scripts = readdirSync(join(import.meta.dirname, '../../../dist/browser')).filter((name) => name.endsWith('.js'));

it('each page has its script', () => {
  expect(scripts).toEqual(expect.arrayContaining(['nightly.js', 'plain.js', 'report.js']));
});

it.each(scripts)('%s can be embedded in a page', (name) => {
  const script = readBrowserAsset(name);
  expect(script).not.toMatch(/<\/script|<!--/i);
  expect(script).not.toMatch(/\b(import|require)\(|sourceMappingURL/);
});
