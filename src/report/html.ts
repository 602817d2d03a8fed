import { escapeHtml } from '../base/escape.ts';

/**
 * Text that is already HTML. Only this module creates instances, which guarantees that all other
 * text on a page is escaped.
 */
export class Html {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/**
 * The values that can be inserted into a template. Strings are escaped, HTML is not, and `null` and
 * `false` insert nothing.
 */
export type Content = Html | string | number | null | false | readonly Content[];

/** A template tag for HTML and SVG. All inserted strings are escaped. */
export function html(strings: TemplateStringsArray, ...parts: readonly Content[]): Html {
  let text = strings[0] ?? '';
  for (const [index, part] of parts.entries()) {
    text += render(part) + (strings[index + 1] ?? '');
  }
  return new Html(text);
}

/**
 * Marks a string as HTML, CSS or JavaScript that needs no escaping. Never use this for data from a
 * run.
 */
export function rawHtml(text: string): Html {
  return new Html(text);
}

/**
 * Serializes a value as JSON for a `script` element. `<` is escaped so that the JSON cannot close
 * the element.
 */
export function scriptJson(value: unknown, replacer?: (key: string, value: unknown) => unknown): Html {
  return new Html(JSON.stringify(value, replacer).replaceAll('<', '\\u003c'));
}

/**
 * Returns a relative link, which keeps working if the folder is moved. The `./` prefix prevents a
 * path with a colon from being parsed as a URL scheme.
 */
export function linkTo(path: string): string {
  return `./${path.split('/').map(encodeURIComponent).join('/')}`;
}

function render(part: Content): string {
  if (part === null || part === false) {
    return '';
  }
  if (part instanceof Html) {
    return part.text;
  }
  if (typeof part === 'string') {
    return escapeHtml(part);
  }
  if (typeof part === 'number') {
    return String(part);
  }
  let text = '';
  for (const inner of part) {
    text += render(inner);
  }
  return text;
}
