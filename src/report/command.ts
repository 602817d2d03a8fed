import { pasteable } from '../base/real/pasteable-commands.ts';
import { type Html, html } from './html.ts';

/**
 * Renders a command with a copy button. `id` is the HTML id given to the command text, and `title`
 * is the HTML id of the heading above it.
 */
export function copyableCommand(id: string, title: string, command: string): Html {
  return html`<div class="command"><pre tabindex="0" aria-labelledby="${title}"><code id="${id}">${commandTokens(pasteable(command))}</code></pre>
<button type="button" data-copies="${id}">Copy</button><span class="copied" role="status"></span></div>`;
}

/** Renders a command within a sentence. */
export function inlineCommand(command: string): Html {
  return html`<code>${pasteable(command)}</code>`;
}

/**
 * Wraps each word in its own element, so that lines break only at spaces and never inside options
 * such as `--rate`.
 */
function commandTokens(command: string): Html[] {
  return command.split(' ').map((token, index) => html`${index > 0 && ' '}<span class="token">${token}</span>`);
}
