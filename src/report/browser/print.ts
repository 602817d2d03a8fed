/**
 * Expands all collapsed sections and switches to the light theme while printing. `repaint` is
 * called after each theme change.
 */
export function enablePrintMode(repaint: () => void = () => {}): void {
  let closed: readonly HTMLDetailsElement[] = [];
  addEventListener('beforeprint', () => {
    closed = [...document.querySelectorAll<HTMLDetailsElement>('details:not([open])')];
    document.documentElement.dataset['print'] = '';
    for (const details of closed) {
      details.open = true;
    }
    repaint();
  });
  addEventListener('afterprint', () => {
    delete document.documentElement.dataset['print'];
    for (const details of closed) {
      details.open = false;
    }
    repaint();
  });
}
