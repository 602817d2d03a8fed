import { createHash } from 'node:crypto';
import { readBrowserAsset } from '../base/real/browser-asset.ts';
import { type Content, html, rawHtml } from './html.ts';

export interface PageContent {
  readonly title: string;
  readonly body: Content;
  readonly footer: string;
  /** The name of the page's script, which is also the name of its folder in `report/browser`. */
  readonly script?: string;
  readonly style?: string;
}

/**
 * Renders a self-contained HTML document. All text from a history is escaped. As a second line of
 * defence, the content security policy allows only the page's own script and styles, identified by
 * their hashes.
 */
export function renderDocument(page: PageContent): string {
  const { title, body, footer, style = '' } = page;
  const css = readBrowserAsset('document.css') + style;
  const script = page.script === undefined ? null : readBrowserAsset(`${page.script}.js`);
  return html`<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="${contentSecurityPolicy(script, css)}">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>${title}</title>
<style>${rawHtml(css)}</style>
</head>
<body>
<main>
${body}
</main>
<footer>${footer}</footer>
${script !== null && html`<script>${rawHtml(script)}</script>`}
</body>
</html>
`.text;
}

function contentSecurityPolicy(script: string | null, css: string): string {
  const hash = (text: string): string => `'sha256-${createHash('sha256').update(text).digest('base64')}'`;
  const scriptSource = script === null ? "'none'" : hash(script);
  return `default-src 'none'; style-src ${hash(css)}; script-src ${scriptSource}; base-uri 'none'; form-action 'none'`;
}
