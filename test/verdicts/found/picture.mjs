import { pathToFileURL } from 'node:url';
import { capture, withPage } from '../../../scripts/docs/browser.mjs';

const viewport = { width: 900, height: 700 };

/** Resolves to a small WebP picture of a report's first anomaly that is of one of the `kinds`. */
export function takePicture(report, kinds) {
  return withPage({ viewport, javaScriptEnabled: false }, async (page) => {
    await page.goto(pathToFileURL(report).href);
    const anomaly = page.locator(kinds.map((kind) => `details[data-kind="${kind}"]`).join(', ')).first();
    await anomaly.evaluate((element) => {
      // The timeline stays in view, and would cover a part of the picture.
      element.ownerDocument.getElementById('timeline')?.remove();
      for (let outer = element; outer !== null; outer = outer.parentElement.closest('details')) {
        outer.open = true;
      }
      // A finding with a known cause has its proof folded away.
      element.querySelector('.lines:has(.cause) + details')?.setAttribute('open', '');
    });
    const box = await anomaly.boundingBox();
    const clip = { ...box, height: Math.min(box.height, viewport.height) };
    return capture(page, { format: 'webp', quality: 40, clip });
  });
}
