import { pathToFileURL } from 'node:url';
import { chromium } from 'playwright-core';

const viewport = { width: 900, height: 700 };

/** Resolves to a small WebP picture of a report's first anomaly that is of one of the `kinds`. */
export async function takePicture(report, kinds) {
  const executablePath = process.env.RAFT_CHAOS_CHROMIUM ?? '/usr/bin/chromium';
  const browser = await chromium.launch({ executablePath, args: ['--no-sandbox', '--disable-gpu'] });
  try {
    const page = await browser.newPage({ viewport, javaScriptEnabled: false });
    page.setDefaultTimeout(120_000);
    await page.goto(pathToFileURL(report).href);
    const kind = page.locator('summary .kind', { hasText: new RegExp(`^(${kinds.join('|')})$`) });
    const anomaly = page.locator('details.anomaly[open]', { has: kind }).first();
    // The explanation of a run that was not shrunk may fill pages. Then the picture shows the operations that prove the anomaly instead, or, for a
    // crash, the last steps.
    await anomaly.evaluate((element, most) => {
      const story = element.querySelector('.story');
      if (story === null || story.offsetHeight <= most) return;
      const isCrash = element.querySelector('.kind').textContent === 'node-crash';
      for (const part of isCrash ? [...story.querySelectorAll('li')].slice(0, -8) : [story]) part.remove();
    }, viewport.height);
    const box = await anomaly.boundingBox();
    const clip = { ...box, height: Math.min(box.height, viewport.height), scale: 1 };
    // Playwright itself only produces PNG and JPEG, which are three times as large.
    const session = await page.context().newCDPSession(page);
    const wanted = { format: 'webp', quality: 40, clip, captureBeyondViewport: true };
    return Buffer.from((await session.send('Page.captureScreenshot', wanted)).data, 'base64');
  } finally {
    await browser.close();
  }
}
