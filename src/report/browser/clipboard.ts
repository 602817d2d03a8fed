import { byId, onClick } from './dom.ts';

/**
 * Enables the buttons that copy a command. The element after each button shows whether the copy
 * succeeded.
 */
export function enableCopying(): void {
  onClick('data-copies', (id, button) => {
    void copyToClipboard(byId(id)).then((status) => button.nextElementSibling?.replaceChildren(status));
  });
}

/**
 * Copies an element's text to the clipboard. If the browser denies access, for example because the
 * page was opened from a file, selects the text instead.
 */
async function copyToClipboard(source: HTMLElement): Promise<string> {
  try {
    await navigator.clipboard.writeText(source.textContent);
    return 'Copied';
  } catch {
    getSelection()?.selectAllChildren(source);
    return document.execCommand('copy') ? 'Copied' : 'Selected: copy it with your keyboard';
  }
}
