/**
 * Returns the element with this id. Throws if it is missing or has the wrong type, which means that
 * the page and the script are out of sync.
 */
export function byId(id: string): HTMLElement;
export function byId<Type extends Element>(id: string, type: abstract new () => Type): Type;
export function byId(id: string, type: abstract new () => Element = HTMLElement): Element {
  const element = document.getElementById(id);
  if (element instanceof type) {
    return element;
  }
  throw new Error(`the page has no ${type.name} with the id ${id}`);
}

/** Returns the index of the focused element in `elements`, or -1 if none of them has focus. */
export function focusedIndex(elements: Iterable<Element>): number {
  return Array.from<Element | null>(elements).indexOf(document.activeElement);
}

/** Returns the JSON data that was embedded in the HTML page when it was generated. */
export function pageData<Data>(): Data {
  return JSON.parse(byId('page-data').textContent);
}

/** Decodes data that was embedded as gzipped JSON in base64. */
export function unpack<Data>(base64: string): Promise<Data> {
  const binary = atob(base64);
  const bytes = new Uint8Array(binary.length).map((_, index) => binary.charCodeAt(index));
  return new Response(new Blob([bytes]).stream().pipeThrough(new DecompressionStream('gzip'))).json();
}

export function unpackFrom<Data>(element: Element): Promise<Data> {
  return unpack(element.getAttribute('data-packed') ?? '');
}

/**
 * Calls `listener` when an element with this attribute is clicked, and passes the attribute's
 * value.
 */
export function onClick(attribute: string, listener: (value: string, element: HTMLElement) => void): void {
  for (const element of document.querySelectorAll<HTMLElement>(`[${attribute}]`)) {
    element.addEventListener('click', () => listener(element.getAttribute(attribute) ?? '', element));
  }
}
