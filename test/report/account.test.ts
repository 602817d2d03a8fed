// @module-tag slow

import { execFile } from 'node:child_process';
import { cpSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { escapeMarkdown } from '../../src/report/markdown.ts';
import { run, withDirectory } from '../cli/command-line.ts';
import { SharedPage } from '../support/browser.ts';
import { needsChromium } from '../support/needs.ts';

const chromiumPath = needsChromium();
/** A user's shell has no `raft-chaos` on its PATH. */
const shell = { PATH: process.env['PATH'] };
const bugs = [...(await run(['list', 'bugs'])).stdout.matchAll(/^ {2}([a-z-]+) /gm)].map(([, name]) => name);

describe.skipIf(chromiumPath === false)('the page of a planted bug', () => {
  let browser: SharedPage;
  beforeAll(async () => {
    expect(bugs.length).toBeGreaterThan(10);
    browser = await SharedPage.launch(chromiumPath);
  });
  afterAll(() => browser.close());

  it.each(bugs)('%s has the facts of its results, and a command that runs', (bug) =>
    withDirectory(async (directory) => {
      const swarm = `run --backend sim --bug ${bug} --seeds 200 --seed 1 --shrink 0 --json`.split(' ');
      const { folder } = JSON.parse((await run(swarm, shell, directory)).stdout);
      cpSync(folder, join(directory, 'copy'), { recursive: true });
      const { page } = await browser.open(pathToFileURL(join(directory, 'copy/index.html')).href, {}, 'file:');
      const commandOfMany = await page.locator('#failure-1-command').textContent();
      await page.click('#failure-1 a');
      await page.locator('#operations output:not(:empty)').waitFor();
      expect(page.url()).toContain('/copy/runs/');

      const stored = (name: string) => readFileSync(new URL(name, page.url()), 'utf8');
      const [{ faults, nearby, operations }] = JSON.parse(stored('results.json')).findings;
      const finding = page.locator('.finding').first();
      const named = (await finding.locator('.faults a').allTextContents()).map(
        (text) => Number.parseInt(text.slice(1), 10) - 1,
      );
      const expected = faults.length > 0 ? faults : (nearby?.faults ?? []);
      // The cause may blame one more fault, which then comes first.
      expect([expected.slice(0, 15), [...new Set([named[0], ...expected])].slice(0, 15)]).toContainEqual(named);

      if (JSON.parse(stored('history.jsonl').split('\n')[operations[0]]!).process !== 'nemesis') {
        const number = new RegExp(`#${operations[0]}\\b`);
        expect(await finding.locator('.operation').innerText()).toMatch(number);
        expect(await page.locator('#operations [aria-current="true"]').innerText()).toMatch(number);
      }
      for (const cause of await finding.locator('.cause b').allTextContents()) {
        expect(stored('summary.md')).toContain(`**Cause**: ${escapeMarkdown(cause).slice(0, 200)}`);
      }

      for (const command of new Set([commandOfMany, await page.locator('#command').textContent()])) {
        const rerun = promisify(execFile)('sh', ['-c', command!], { cwd: directory });
        await expect(rerun).rejects.toMatchObject({ code: 1, stdout: expect.stringContaining('INVALID') });
      }
    }),
  );
});
