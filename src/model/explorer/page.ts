import { createHash } from 'node:crypto';
import { readBrowserAsset } from '../../base/real/browser-asset.ts';
import { diagramStyle } from '../sequence-diagram.ts';

/**
 * Returns the explorer page's HTML, which contains no model data. The page's script fetches the
 * data from the API and inserts it as text.
 */
export function explorerPage(): string {
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<link rel="icon" href="data:,">
<title>raft-chaos model explore</title>
<style>${readBrowserAsset('explorer.css')}</style>
</head>
<body>
<a class="skip" href="#actions" id="skip">Skip to actions</a>
<header>
<div><p class="brand" id="command">raft-chaos model explore</p><h1 id="name">…</h1></div>
<nav aria-label="Path">
<button id="undo" type="button">Undo <kbd>u</kbd></button>
<button id="forward" type="button">Forward <kbd>f</kbd></button>
<button id="restart" type="button">Start over <kbd>s</kbd></button>
<button id="copy" type="button">Copy link <kbd>c</kbd></button>
<button id="ask" type="button" aria-haspopup="dialog">Help <kbd>?</kbd></button>
<span id="copied" role="status"></span>
</nav>
</header>
<noscript><p class="problem">This page needs JavaScript.</p></noscript>
<p class="problem" id="problem" role="alert" hidden></p>
<main id="main">
<div class="column">
<section id="next" aria-labelledby="next-title">
<h2 id="next-title">What happens next?</h2>
<div id="actions" tabindex="-1"></div>
<p class="note" id="idle"></p>
</section>
</div>
<div class="column">
<section id="state" aria-labelledby="state-title">
<h2 id="state-title">State</h2>
<div id="now" aria-live="polite" aria-atomic="true"></div>
<div id="cards"></div>
<p id="legend" class="note" hidden>Each box is a log entry: index, term and content. Thick border: committed. Dashed: not yet durable.</p>
<div id="messages"></div>
<ul id="notes" class="note"></ul>
</section>
<section id="diagram-panel" aria-labelledby="diagram-panel-title" hidden>
<h2 id="diagram-panel-title">Sequence diagram</h2>
<div id="diagram" class="scroll" tabindex="0" role="group" aria-labelledby="diagram-panel-title"></div>
</section>
</div>
<div class="column">
<section id="property-panel" aria-labelledby="property-panel-title">
<h2 id="property-panel-title">Properties</h2>
<div id="properties"></div>
<h3>Background search</h3>
<p id="search-status" role="status"></p>
<dl id="search"></dl>
</section>
<section id="path-panel" aria-labelledby="path-panel-title">
<h2 id="path-panel-title">Path so far</h2>
<ol id="path" start="0"></ol>
</section>
</div>
</main>
<dialog id="help" aria-labelledby="help-title">
<h2 id="help-title">Stepping through a model</h2>
<p>Choose what happens next, and see the new state. The URL contains the path: share it with anyone
exploring the same model, or use the browser's back and forward buttons.</p>
<dl>
<div><dt><kbd>1</kbd> – <kbd>9</kbd></dt><dd>take the action with this number</dd></div>
<div><dt><kbd>n</kbd></dt><dd>go to the next actions</dd></div>
<div><dt><kbd>↓</kbd> <kbd>↑</kbd></dt><dd>move between actions</dd></div>
<div><dt><kbd>u</kbd></dt><dd>undo the last step</dd></div>
<div><dt><kbd>f</kbd></dt><dd>go forward again, as along a counterexample</dd></div>
<div><dt><kbd>s</kbd></dt><dd>start over</dd></div>
<div><dt><kbd>c</kbd></dt><dd>copy the link</dd></div>
<div><dt><kbd>?</kbd></dt><dd>this help</dd></div>
</dl>
<p><label><input type="checkbox" id="shortcuts" checked> enable single-key shortcuts</label></p>
<form method="dialog"><button>Close</button></form>
</dialog>
<script>${readBrowserAsset('explorer.js')}</script>
</body>
</html>
`;
}

/**
 * Returns the page's content security policy. The policy allows only the page's own script and
 * styles (identified by hash) and same-origin requests.
 */
export function contentPolicy(): string {
  return [
    "default-src 'none'",
    `script-src ${hash(readBrowserAsset('explorer.js'))}`,
    `style-src ${hash(readBrowserAsset('explorer.css'))} ${hash(diagramStyle)}`,
    'img-src data:',
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
  ].join('; ');
}

function hash(text: string): string {
  return `'sha256-${createHash('sha256').update(text).digest('base64')}'`;
}
