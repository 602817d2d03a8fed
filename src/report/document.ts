import { createHash } from 'node:crypto';
import { pageFile } from '../base/real/page-file.ts';
import { html, type Part, trusted } from './html.ts';

export interface PageContent {
  readonly title: string;
  readonly body: Part;
  readonly footer: string;
  /** The name of the page's script, which is also the name of its folder in `src/browser`. */
  readonly script?: string;
  readonly style?: string;
  readonly asksServer?: boolean;
}

/**
 * Renders a self-contained HTML document. All text from a history is escaped. As a second line of defence, the content security policy allows only
 * the page's own script and styles, identified by their hashes.
 */
export function renderDocument(page: PageContent): string {
  const { title, body, footer, style = '', asksServer = false } = page;
  const rules = pageFile('document.css') + style;
  const script = page.script === undefined ? null : pageFile(`${page.script}.js`);
  return html`<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="${policy(script, rules, asksServer)}">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>${title}</title>
<style>${trusted(rules)}</style>
</head>
<body>
<main>
${body}
</main>
<footer>${footer}</footer>
${script !== null && html`<script>${trusted(script)}</script>`}
</body>
</html>
`.text;
}

function policy(script: string | null, rules: string, asksServer: boolean): string {
  const hash = (text: string): string => `'sha256-${createHash('sha256').update(text).digest('base64')}'`;
  const allowed = script === null ? "'none'" : hash(script);
  const connections = asksServer ? "; connect-src 'self'" : '';
  return `default-src 'none'; style-src ${hash(rules)}; script-src ${allowed}; base-uri 'none'; form-action 'none'${connections}`;
}
