// @module-tag slow

import type { Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { twoPhaseCommit } from '../../../examples/models/two-phase-commit.ts';
import type { LoopbackServer } from '../../../src/base/real/loopback-server.ts';
import { serveExplorer } from '../../../src/model/explorer/server.ts';
import { raftModel } from '../../../src/model/raft/raft-model.ts';
import { defaultScope } from '../../../src/model/raft/scope.ts';
import { type OpenedPage, SharedPage, type ViewOptions } from '../../support/browser.ts';
import { needsChromium } from '../../support/needs.ts';
import { ballGame } from '../ball-game.ts';

const chromiumPath = needsChromium();
const bounds = { depth: 7, timeMs: 30_000, memoryBytes: 2 ** 28 };

describe.skipIf(chromiumPath === false)('the explorer in a browser', () => {
  let browser: SharedPage;
  const explorers: Record<'raft' | 'commit' | 'ball' | 'starts', LoopbackServer | null> = {
    raft: null,
    commit: null,
    ball: null,
    starts: null,
  };

  beforeAll(async () => {
    browser = await SharedPage.launch(chromiumPath);
    explorers.raft = await serveExplorer(raftModel({ ...defaultScope, symmetry: false }), {
      port: 0,
      bounds,
      command: 'raft-chaos model explore --port 0',
    });
    explorers.commit = await serveExplorer(twoPhaseCommit({ managers: 3, symmetry: false }), {
      port: 0,
      bounds,
      command: 'raft-chaos model explore --port 0',
    });
    explorers.ball = await serveExplorer(ballGame({ maxPasses: 2 }), {
      port: 0,
      bounds: { ...bounds, depth: 20 },
      command: '',
    });
    explorers.starts = await serveExplorer(ballGame({ starts: 2 }), {
      port: 0,
      bounds,
      command: 'raft-chaos model explore --port 0',
    });
  });

  afterAll(async () => {
    await browser.close();
    await Promise.all(Object.values(explorers).map((explorer) => explorer?.close()));
  });

  const addressOf = (name: keyof typeof explorers): string => explorers[name]?.url ?? '';

  async function open(name: keyof typeof explorers, { hash = '', ...view }: ViewOptions & { hash?: string } = {}) {
    const address = addressOf(name);
    const opened: OpenedPage = await browser.open(address + hash, view, address);
    await opened.page.locator('#now .step').waitFor();
    return opened;
  }

  const steps = async (page: Page): Promise<string[]> => await page.locator('#path li:not(.ahead) a').allTextContents();
  const now = (page: Page): Promise<string | null> => page.locator('#now .step').textContent();
  /** Clicks a node's action button by label, and waits for the new state. */
  async function act(page: Page, node: string, label: string): Promise<void> {
    const before = (await steps(page)).length;
    await page.locator(`#actions [aria-label="at ${node}"] button`, { hasText: label }).first().click();
    await expect.poll(async () => (await steps(page)).length).toBe(before + 1);
  }
  async function electN2(page: Page): Promise<void> {
    await act(page, 'n2', 'election timeout');
    await act(page, 'n2', 'its disk has synced');
    await act(page, 'n1', 'from n2: request-vote');
    await act(page, 'n1', 'synced all');
    await act(page, 'n2', 'from n1: vote');
  }

  it('elects a leader, step by step, and shows what each node knows', async () => {
    const { page, errors: pageErrors } = await open('raft');
    expect(await now(page)).toBe('Initial state.');
    expect(await page.locator('.card').count()).toBe(3);
    await electN2(page);
    expect(await steps(page)).toHaveLength(6);
    const leader = page.locator('.card').nth(1);
    expect(await leader.locator('.status').textContent()).toBe('leader');
    expect(await leader.locator('.facts').textContent()).toMatch(/term1.*voten2.*commit0/s);
    expect(await leader.locator('.log .box').count()).toBe(1);
    expect(await leader.locator('.log').textContent()).toContain('not committed, not yet synced to disk');
    expect(await page.locator('.messages li').allTextContents()).toEqual(
      expect.arrayContaining([expect.stringMatching(/^n2 → n3append-entries/)]),
    );
    expect(await page.locator('#now').textContent()).toContain('n2: candidate → leader');
    expect(await leader.locator('.changed').allTextContents()).toContain('leader');
    expect(await page.locator('.card').nth(0).locator('.changed').count()).toBe(0);
    expect(await page.title()).toContain('Step 5');
    expect(pageErrors).toEqual([]);
  });

  it('extends the sequence diagram with each step', async () => {
    const { page } = await open('raft');
    expect(await page.locator('#diagram-panel').isVisible()).toBe(false);
    const rows: number[] = [];
    for (const label of ['election timeout', 'its disk has synced']) {
      await act(page, 'n2', label);
      rows.push(await page.locator('#diagram svg .number').count());
    }
    await act(page, 'n1', 'from n2: request-vote');
    rows.push(await page.locator('#diagram svg .number').count());
    expect(rows).toEqual([1, 2, 3]);
    expect(await page.locator('#diagram svg .tip').count()).toBe(1);
    // The style within it took effect, which the policy must allow.
    const arrow = "getComputedStyle(document.querySelector('#diagram .arrow:not(.in-flight)')).stroke";
    expect(await page.evaluate(arrow)).toBe('rgb(11, 92, 173)');
  });

  it('supports undo, jumping to a step, restarting and browser history', async () => {
    const { page, errors: pageErrors } = await open('raft');
    await electN2(page);
    const all = await steps(page);
    await page.click('#undo');
    await expect.poll(() => steps(page)).toEqual(all.slice(0, 5));
    await page.locator('#path a').nth(2).click();
    await expect.poll(() => steps(page)).toEqual(all.slice(0, 3));
    await page.goBack();
    await expect.poll(() => steps(page)).toEqual(all.slice(0, 5));
    await page.goForward();
    await expect.poll(() => steps(page)).toEqual(all.slice(0, 3));
    await page.click('#restart');
    await expect.poll(() => now(page)).toBe('Initial state.');
    expect(await page.locator('#undo').isDisabled()).toBe(true);
    expect(pageErrors).toEqual([]);
  });

  it('steps forward again along a path, until another action is taken', async () => {
    const { page } = await open('raft');
    await electN2(page);
    const all = await steps(page);
    await page.click('#restart');
    await expect.poll(() => now(page)).toBe('Initial state.');
    await page.keyboard.press('f');
    await expect.poll(() => steps(page)).toEqual(all.slice(0, 2));
    expect(await page.locator('#path a').allTextContents()).toEqual(all);
    await act(page, 'n1', 'election timeout');
    expect(await page.locator('#forward').isDisabled()).toBe(true);
  });

  it('keeps the names of the nodes in view when the diagram scrolls', async () => {
    const { page } = await open('raft');
    await electN2(page);
    await page.locator('#diagram').evaluate((box) => {
      box.style.height = '90px';
      box.scrollTop = 100;
    });
    const [box, name] = [await page.locator('#diagram').boundingBox(), page.locator('.lifeline-names .head').first()];
    expect(await name.textContent()).toBe('n1');
    expect((await name.boundingBox())!.y - box!.y).toSatisfy((offset) => offset >= 0 && offset < 40);
  });

  it('restores the same path from its link', async () => {
    const { page } = await open('raft');
    await electN2(page);
    const all = await steps(page);
    await page.reload();
    await expect.poll(() => steps(page)).toEqual(all);
    const last = await now(page);
    await open('raft', { hash: new URL(page.url()).hash });
    expect(await steps(page)).toEqual(all);
    expect(await now(page)).toBe(last);
  });

  it('searches in the background, reports hitting a limit, and jumps to an example', async () => {
    const { page, errors: pageErrors } = await open('raft');
    await expect.poll(() => page.locator('#search-status').textContent()).toContain('Stopped at depth 7');
    expect(await page.locator('#search').textContent()).toMatch(/states[\d,]+unique[\d,]+depth7seconds\d+/);
    const liveness = page.locator('#properties li', { hasText: 'Election Liveness' });
    expect(await liveness.textContent()).toContain('holds after 5 steps');
    await liveness.locator('a').click();
    await expect.poll(async () => (await steps(page)).length).toBe(6);
    expect(await liveness.textContent()).toContain('holds here');
    expect(await page.locator('#properties li', { hasText: 'Election Safety' }).textContent()).toContain(
      'no violation so far',
    );
    expect(pageErrors).toEqual([]);
  });

  it('marks decided properties after a complete search', async () => {
    const { page } = await open('ball');
    await expect.poll(() => page.locator('#search-status').textContent()).toContain('Done');
    const tones = await page.evaluate(`[...document.querySelectorAll('#properties li')].map((item) =>
      [item.querySelector('strong').textContent, item.className, item.querySelector('.verdict').textContent])`);
    expect(tones).toEqual([
      ['No Second Pass', 'bad', 'violated after 4 steps'],
      ['First Pass', 'good', 'holds after 2 steps'],
      ['Tenth Pass', 'bad', 'holds in no state'],
      ['Thrown', 'good', 'holds on every terminating path'],
    ]);
  });

  it('jumps to a counterexample, and marks states outside the boundary', async () => {
    const { page, errors: pageErrors } = await open('ball');
    const broken = page.locator('#properties li', { hasText: 'No Second Pass' });
    await expect.poll(() => broken.textContent()).toContain('violated after 4 steps');
    await broken.locator('a').click();
    await expect.poll(() => broken.textContent()).toContain('violated here');
    await act(page, 'Ann', 'throw');
    const outside = page.locator('#actions button.outside');
    expect(await outside.textContent()).toContain('out of bounds');
    await outside.click();
    await expect.poll(() => page.locator('#now').textContent()).toContain('so it is not explored');
    expect(pageErrors).toEqual([]);
  });

  it('works with the keyboard alone', async () => {
    const { page, errors: pageErrors } = await open('raft');
    const focused = (): Promise<unknown> => page.evaluate('document.activeElement.textContent.trim()');
    await page.keyboard.press('Tab');
    expect(await focused()).toBe('Skip to actions');
    await page.keyboard.press('Enter');
    expect(await focused()).toContain('election timeout');
    await page.keyboard.press('ArrowDown');
    expect(await focused()).toContain('crash');
    expect(await page.evaluate('getComputedStyle(document.activeElement).outlineStyle')).toBe('solid');
    await page.keyboard.press('ArrowUp');
    await page.keyboard.press('Enter');
    await expect.poll(() => now(page)).toBe('Step 1: n1: election timeout');
    // The focus stays among the actions, ready for the next step.
    await expect.poll(() => page.evaluate("document.activeElement.closest('#actions') !== null")).toBe(true);
    await page.keyboard.press('1');
    await expect.poll(async () => (await steps(page)).length).toBe(3);
    await page.keyboard.press('u');
    await expect.poll(async () => (await steps(page)).length).toBe(2);
    await page.keyboard.press('s');
    await expect.poll(() => now(page)).toBe('Initial state.');
    await page.keyboard.press('?');
    expect(await page.locator('#help').isVisible()).toBe(true);
    await page.keyboard.press('1');
    await page.keyboard.press('Escape');
    expect(await page.locator('#help').isVisible()).toBe(false);
    expect(await steps(page)).toHaveLength(1);
    expect(pageErrors).toEqual([]);
  });

  it('can disable single-key shortcuts', async () => {
    const { page } = await open('raft');
    await page.keyboard.press('?');
    await page.uncheck('#shortcuts');
    await page.keyboard.press('Escape');
    await page.keyboard.press('1');
    await page.keyboard.press('?');
    expect(await page.locator('#help').isVisible()).toBe(false);
    expect(await steps(page)).toHaveLength(1);
  });

  it('has an accessible name for each control, and announces changes', async () => {
    const { page } = await open('raft');
    await electN2(page);
    const unnamed = await page.evaluate(`[...document.querySelectorAll('button, a[href], input')]
      .filter((element) => element.textContent.trim() === '' && element.labels?.length !== 1).length`);
    expect(unnamed).toBe(0);
    expect(await page.locator('[aria-live="polite"]').textContent()).toContain('next actions');
    expect(await page.locator('#path [aria-current="step"]').count()).toBe(1);
  });

  it.each(['raft', 'commit', 'ball', 'starts'] as const)(
    'does not scroll sideways at 390 pixels (%s)',
    async (name) => {
      const { page, errors: pageErrors } = await open(name, { width: 390 });
      for (let step = 0; step < 4; step++) {
        expect(await page.evaluate('document.documentElement.scrollWidth')).toBeLessThanOrEqual(390);
        await page.locator('#actions button').first().click();
        await expect.poll(() => now(page)).toContain(name === 'starts' ? '' : `Step ${step + 1}`);
      }
      expect(await page.evaluate('document.documentElement.scrollWidth')).toBeLessThanOrEqual(390);
      expect(pageErrors).toEqual([]);
    },
  );

  it.each(['light', 'dark'] as const)('meets the WCAG contrast ratio, in %s colours', async (colorScheme) => {
    const { page } = await open('raft', { colorScheme });
    await electN2(page);
    expect(await page.evaluate(poorContrast)).toEqual([]);
  });

  it('escapes untrusted text', async () => {
    const { page } = await open('ball');
    await act(page, 'Ann', 'throw');
    expect(await page.title()).toContain('<img src=x');
    expect(await page.evaluate('document.images.length')).toBe(0);
    expect(await page.locator('.card h3').allTextContents()).toEqual(['Ann', expect.stringContaining('<img src=x')]);
  });

  it.each(['#/0123456789abcdef', '#/<script>', '#/%', '#/1/2'])(
    'shows an error for an invalid link: %s',
    async (hash) => {
      const { page } = await open('raft');
      await page.evaluate(`location.hash = ${JSON.stringify(hash)}`);
      await expect.poll(() => page.locator('#problem').textContent()).toContain('This path cannot be shown');
      await page.keyboard.press('s');
      await expect.poll(() => page.locator('#problem').isVisible()).toBe(false);
      expect(await now(page)).toBe('Initial state.');
    },
  );

  it('shows an error when the server has stopped', async () => {
    const explorer = await serveExplorer(ballGame(), { port: 0, bounds, command: 'raft-chaos model explore --port 0' });
    const { page } = await browser.open(explorer.url);
    await page.locator('#actions button').first().waitFor();
    await explorer.close();
    await page.locator('#actions button').first().click();
    await expect.poll(() => page.locator('#problem').textContent()).toContain('is not responding');
  });
});

/** Text whose contrast ratio with its background is below 4.5:1 (3:1 for large text). */
const poorContrast = `(() => {
  const canvas = document.createElement('canvas').getContext('2d');
  const parse = (colour) => {
    canvas.clearRect(0, 0, 1, 1);
    canvas.fillStyle = colour;
    canvas.fillRect(0, 0, 1, 1);
    return [...canvas.getImageData(0, 0, 1, 1).data];
  };
  const luminance = ([r, g, b]) => [r, g, b].map((part) => part / 255)
    .map((part) => (part <= 0.04045 ? part / 12.92 : ((part + 0.055) / 1.055) ** 2.4))
    .reduce((sum, part, at) => sum + part * [0.2126, 0.7152, 0.0722][at], 0);
  const behind = (element) => {
    for (let at = element; at !== null; at = at.parentElement) {
      const colour = parse(getComputedStyle(at).backgroundColor);
      if (colour[3] === 255) return colour;
    }
    return [255, 255, 255, 255];
  };
  const poor = [];
  for (const element of document.querySelectorAll('body *')) {
    const own = [...element.childNodes].some((node) => node.nodeType === 3 && node.textContent.trim() !== '');
    if (!own || element.closest('svg, [hidden], dialog, :disabled, .hidden, script, noscript') !== null) continue;
    const { color, fontSize, fontWeight } = getComputedStyle(element);
    const [a, b] = [luminance(parse(color)), luminance(behind(element))].sort((x, y) => y - x);
    const isLarge = parseFloat(fontSize) >= 24 || (parseFloat(fontSize) >= 18.7 && Number(fontWeight) >= 700);
    const ratio = (a + 0.05) / (b + 0.05);
    if (ratio < (isLarge ? 3 : 4.5)) poor.push(element.className + ' ' + element.textContent.slice(0, 30) + ' ' + ratio.toFixed(2));
  }
  return poor;
})()`;
