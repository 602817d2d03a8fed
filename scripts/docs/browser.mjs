import { chromium } from 'playwright-core';

export const chromiumPath = process.env.RAFT_CHAOS_CHROMIUM ?? '/usr/bin/chromium';

/** Calls `use` with an empty page in Chromium. `options` are those of Playwright's `newPage`. */
export async function withPage(options, use) {
  const browser = await chromium.launch({ executablePath: chromiumPath, args: ['--no-sandbox', '--disable-gpu'] });
  try {
    const page = await browser.newPage(options);
    page.setDefaultTimeout(120_000);
    return await use(page);
  } finally {
    await browser.close();
  }
}

/**
 * A picture of a part of a page. Playwright itself only produces PNG and JPEG, which are three
 * times as large as WebP.
 */
export async function capture(page, { format, quality, clip }) {
  const session = await page.context().newCDPSession(page);
  const wanted = { format, quality, clip: { ...clip, scale: 1 }, captureBeyondViewport: true };
  return Buffer.from((await session.send('Page.captureScreenshot', wanted)).data, 'base64');
}
