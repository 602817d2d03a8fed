import { type Browser, chromium, type Page } from 'playwright-core';

const quietFlags =
  '--disable-gpu --disable-quic --no-first-run --disable-background-networking --disable-component-update';

export interface ViewOptions {
  readonly width?: number;
  readonly colorScheme?: 'light' | 'dark';
}

export interface OpenedPage {
  readonly page: Page;
  /** Errors, console messages, and requests to other addresses. */
  readonly errors: string[];
}

/** Waits until a report has unpacked its data, and drawn its charts and lanes. */
export function drawn(page: Page): Promise<void> {
  return page.locator('body[aria-busy]').waitFor({ state: 'detached' });
}

/**
 * A browser with a single page that all tests share, because opening a new page takes longer than
 * most tests.
 */
export class SharedPage {
  readonly browser: Browser;
  readonly #page: Page;

  private constructor(browser: Browser, page: Page) {
    this.browser = browser;
    this.#page = page;
  }

  static async launch(executablePath: string | false): Promise<SharedPage> {
    const args = ['--headless', '--no-sandbox', '--disable-sync', ...quietFlags.split(' ')];
    const browser = await chromium.launch({ executablePath: String(executablePath), args });
    return new SharedPage(browser, await browser.newPage());
  }

  /** Opens an address, without any traces of the previous one. */
  async open(
    address: string,
    { width = 1280, colorScheme = 'light' }: ViewOptions = {},
    allowedPrefix = address,
  ): Promise<OpenedPage> {
    const page = this.#page;
    for (const event of ['console', 'pageerror', 'request'] as const) {
      page.removeAllListeners(event);
    }
    // Otherwise an address that only differs in its fragment would not be loaded again.
    await page.goto('about:blank');
    await page.setViewportSize({ width, height: 900 });
    await page.emulateMedia({ colorScheme });
    const errors: string[] = [];
    page.on('console', (message) => errors.push(`console: ${message.text()}`));
    page.on('pageerror', (error) => errors.push(`error: ${error.message}`));
    page.on('request', (request) => {
      if (!request.url().startsWith(allowedPrefix)) {
        errors.push(`request: ${request.url()}`);
      }
    });
    await page.goto(address);
    await drawn(page);
    return { page, errors };
  }

  close(): Promise<void> {
    return this.browser.close();
  }
}
