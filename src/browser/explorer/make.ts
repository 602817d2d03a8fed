/**
 * An attribute value. A function is registered as a listener for the event of the same name. `true` sets the attribute with no value; `null` and
 * `false` omit it.
 */
type Attribute = string | boolean | null | (() => void);
type Child = Node | string | null | readonly Child[];

/** Creates an element. Strings are inserted as text, never as HTML. */
export function make<Tag extends keyof HTMLElementTagNameMap>(
  tag: Tag,
  attributes: Readonly<Record<string, Attribute>>,
  ...children: readonly Child[]
): HTMLElementTagNameMap[Tag] {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === 'function') element.addEventListener(name, value);
    else if (value === true) element.setAttribute(name, '');
    else if (value !== false && value !== null) element.setAttribute(name, value);
  }
  append(element, children);
  return element;
}

function append(element: HTMLElement, children: readonly Child[]): void {
  for (const child of children) {
    if (typeof child === 'string' || child instanceof Node) element.append(child);
    else if (child !== null) append(element, child);
  }
}

export function items(texts: readonly string[]): readonly HTMLLIElement[] {
  return texts.map((text) => make('li', {}, text));
}

/** Creates text that is exposed only to screen readers. */
export function unseen(text: string): HTMLElement {
  return make('span', { class: 'hidden' }, text);
}
