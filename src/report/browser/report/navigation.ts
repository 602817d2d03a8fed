import { html } from '../../html.ts';
import { byId } from '../dom.ts';
import { onSelect, parseSelection, select } from './selection.ts';

/**
 * Fills the timeline's toolbar with links to the report's sections, and handles all links within
 * the page. The browser's default handling would overwrite the URL fragment, which holds the
 * filters and the selection (a moment of the run, and perhaps an item such as a fault).
 */
export function enableNavigation(): void {
  const headings = [...document.querySelectorAll('#timeline ~ section > h2, #panels > section h2')];
  const links = headings.map(
    (heading) => html`<a href="#${heading.closest('section')?.id ?? ''}">${heading.textContent}</a>`,
  );
  byId('sections').innerHTML = html`<a href="#verdict">Verdict</a>${links}`.text;
  document.addEventListener('click', followLink);

  let shownItem: string | null = null;
  onSelect(({ item }) => {
    for (const element of document.querySelectorAll('#faults tr[id], .anomaly')) {
      element.classList.toggle('selected', element.id === item);
    }
    // Moving the cursor must not open what the user has closed.
    if (item !== shownItem) {
      expand(/^A\d+$/.test(item ?? '') ? document.getElementById(item!) : null);
    }
    shownItem = item;
  });

  // Sections are scrolled to just below the timeline, whose height depends on the run and the
  // window.
  new ResizeObserver(() => {
    document.documentElement.style.setProperty('--timeline-height', `${byId('timeline').offsetHeight}px`);
  }).observe(byId('timeline'));
}

/** A link within the page names either a section, such as `#faults`, or a moment: `#at=3.5`. */
function followLink(event: MouseEvent): void {
  const link = event.target instanceof Element ? event.target.closest('a[href^="#"]') : null;
  const opensElsewhere = event.ctrlKey || event.metaKey || event.shiftKey;
  if (link === null || event.defaultPrevented || opensElsewhere) {
    return;
  }
  event.preventDefault();

  const fragment = link.getAttribute('href') ?? '';
  if (!fragment.includes('=')) {
    reveal(fragment.slice(1));
    return;
  }
  selectLink(fragment);
  // Scroll to the section that shows the selected item. The ID of an operation starts with `op`,
  // and that of a fault with `F`. `#panels` holds the diagram, the operations and the logs.
  if (fragment.includes('item=op')) {
    reveal('operations');
  } else if (fragment.includes('item=F') && document.getElementById('nodes') !== null) {
    reveal('nodes');
  } else if (link.closest('#panels') === null) {
    reveal('panels');
  }
}

/**
 * Selects the moment that a URL fragment describes. The browser's back button returns to the
 * previous one.
 */
export function selectLink(fragment: string): void {
  const { at, range, item } = parseSelection(new URLSearchParams(fragment.slice(1)));
  // A link without a range keeps the current zoom.
  select(range === null ? { at, item } : { at, item, range }, true);
}

/** Expands the collapsed sections around an element, scrolls to it, and gives it the focus. */
function reveal(id: string): void {
  const target = document.getElementById(id);
  if (target === null) {
    return;
  }
  expand(target);
  target.tabIndex = -1;
  target.focus({ preventScroll: true });
  target.scrollIntoView();
}

function expand(element: HTMLElement | null): void {
  for (let outer = element; outer !== null; outer = outer.parentElement) {
    if (outer instanceof HTMLDetailsElement) {
      outer.open = true;
    }
  }
}
