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
    const anomaly = page.locator(kinds.map((kind) => `details[data-kind="${kind}"]`).join(', ')).first();
    await anomaly.evaluate((element) => {
      // The timeline stays in view, and would cover a part of the picture.
      element.ownerDocument.getElementById('timeline')?.remove();
      for (let outer = element; outer !== null; outer = outer.parentElement.closest('details')) outer.open = true;
      // A finding with a known cause has its proof folded away.
      element.querySelector('.lines:has(.cause) + details')?.setAttribute('open', '');
    });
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
