/**
 * An attribute value. A function is registered as a listener for the event of the same name. `true`
 * sets the attribute with no value; `null` and `false` omit it.
 */
type Attribute = string | boolean | null | (() => void);
type Child = Node | string | null | readonly Child[];

/** Creates an element. Strings are inserted as text, never as HTML. */
export function h<Tag extends keyof HTMLElementTagNameMap>(
  tag: Tag,
  attributes: Readonly<Record<string, Attribute>>,
  ...children: readonly Child[]
): HTMLElementTagNameMap[Tag] {
  const node = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === 'function') {
      node.addEventListener(name, value);
    } else if (value === true) {
      node.setAttribute(name, '');
    } else if (value !== false && value !== null) {
      node.setAttribute(name, value);
    }
  }
  append(node, children);
  return node;
}

function append(node: HTMLElement, children: readonly Child[]): void {
  for (const child of children) {
    if (typeof child === 'string' || child instanceof Node) {
      node.append(child);
    } else if (child !== null) {
      append(node, child);
    }
  }
}

export function listItems(texts: readonly string[]): readonly HTMLLIElement[] {
  return texts.map((text) => h('li', {}, text));
}

/** Creates text that is exposed only to screen readers. */
export function srOnly(text: string): HTMLElement {
  return h('span', { class: 'hidden' }, text);
}
