import { pathToFileURL } from 'node:url';
import { chromium } from 'playwright-core';

const viewport = { width: 900, height: 700 };

/** Resolves to a small WebP picture of a report's first anomaly that is of one of the `kinds`. */
export async function takePicture(report, kinds) {
  const executablePath = process.env.RAFT_CHAOS_CHROMIUM ?? '/usr/bin/chromium';
  const browser = await chromium.launch({ executablePath, args: ['--no-sandbox', '--disable-gpu'] });
  try {
    const page = await browser.newPage({ viewport, javaScriptEnabled: false });
    await page.goto(pathToFileURL(report).href, { timeout: 120_000 });
    const kind = page.locator('summary .kind', { hasText: new RegExp(`^(${kinds.join('|')})$`) });
    const box = await page.locator('details.anomaly[open]', { has: kind }).first().boundingBox({ timeout: 120_000 });
    const clip = { ...box, height: Math.min(box.height, viewport.height), scale: 1 };
    // Playwright itself only makes PNG and JPEG, which are three times as large.
    const session = await page.context().newCDPSession(page);
    const wanted = { format: 'webp', quality: 40, clip, captureBeyondViewport: true };
    return Buffer.from((await session.send('Page.captureScreenshot', wanted)).data, 'base64');
  } finally {
    await browser.close();
  }
}
